import { expectThat } from '../world/violation.ts';
import type { Fleet, Scenario } from './fleet.ts';
import type { Pod } from './pod.ts';
import { shrinkingAtOnce } from './restarts.ts';

/**
 * A rollout counts as stalled if a new instance is not ready within this time. A healthy instance needs less, even with
 * DNS faults.
 */
const PROGRESS_DEADLINE_MS = 12_000;
const DNS_CACHE_MS = 30_000;
/** The time between SIGTERM and SIGKILL. */
const GRACE_MS = 5000;

/**
 * Replaces all instances, one by one or all at once. An old instance is stopped only after `settled()` has resolved on
 * its replacement. `prepare` injects a fault into each new instance. If the rollout stalls, the new instances are
 * stopped.
 */
async function rollOut(fleet: Fleet, prepare: (pod: Pod) => void, deadlineMs = PROGRESS_DEADLINE_MS): Promise<void> {
  const { chance, context } = fleet;
  const old = chance.sample(fleet.pods, fleet.pods.length);
  const batchSize = chance.pick([1, old.length]);
  const fresh: Pod[] = [];
  while (old.length > 0) {
    const batch = old.slice(0, batchSize).map(() => fleet.start());
    for (const pod of batch) prepare(pod);
    fresh.push(...batch);
    const settled = new Set<Pod>();
    const isSettled = (): boolean => {
      for (const pod of batch) if (pod.state !== 'pending') settled.add(pod);
      return settled.size === batch.length;
    };
    if (!(await fleet.within(deadlineMs, isSettled))) {
      context.counters.add('rollout stalled');
      await fleet.terminate(fresh);
      return;
    }
    const stopping = old.splice(0, batchSize);
    for (const pod of stopping) pod.terminate();
    await fleet.until('the instances to exit', 20_000, () => stopping.every(({ isAlive }) => !isAlive));
  }
}

/** Scenarios with deploys that wait for `settled()`. The cluster and its held locks must survive each of them. */
export const ROLLOUT_SCENARIOS: Readonly<Record<string, Scenario>> = {
  // The steps of `deploy.slow.test.ts`, on a machine that starves its threads.
  'rollouts with stalls': {
    instances: 3,
    async run(fleet) {
      const { chance, world, context } = fleet;
      const longestMs = chance.pick([300, 1500, 3000]);
      let next = world.in(0, function stall() {
        const pod = chance.pick(fleet.pods);
        const victim = chance.pick([pod, pod.thread?.process, pod.applications[0]?.process]);
        victim?.stall(1000 * chance.between(20, longestMs));
        next = world.in(1000 * chance.between(20, longestMs), stall);
      });
      const start = async (volume?: Pod['volume']): Promise<void> =>
        expectThat((await fleet.settled(fleet.start({ volume }))) === 'ready', 'each new instance becomes ready');
      const all = new Set<string>();
      context.dns.list = () => [...fleet.pods.reduce((urls, { url }) => urls.add(url), all)];
      fleet.reusesAddresses = false;
      for (const keepsDisks of [false, chance.oneIn(2)])
        for (const [at, old] of fleet.pods.entries()) {
          if (keepsDisks) await fleet.heal(60_000);
          else await start();
          if (keepsDisks && at === 1) old.crash();
          else old.terminate();
          await fleet.until('the instance to exit', 30_000, () => !old.isAlive);
          if (keepsDisks) await start(old.volume);
        }
      next.cancel();
      await fleet.pass(longestMs);
      await fleet.heal();
      context.dns.list = undefined;
      fleet.reusesAddresses = true;
    },
  },

  'rollout onto full disks': {
    async run(fleet) {
      await fleet.scaleTo(fleet.chance.pick([1, 2, 3, 10]));
      await rollOut(fleet, ({ volume }) => {
        volume.isFull = true;
      });
    },
  },

  'rollout with blocked peer ports': {
    async run(fleet) {
      await fleet.scaleTo(fleet.chance.pick([3, 3, 10]));
      await rollOut(fleet, ({ host }) => fleet.context.internet.blockedPeerPorts.add(host));
    },
  },

  'rollout and rollback with cached DNS answers': {
    async run(fleet) {
      const { dns, internet } = fleet.context;
      await fleet.scaleTo(fleet.chance.pick([1, 1, 2, 3]));
      const hosts = fleet.pods.map(({ host }) => host);
      // Give new instances unused addresses. If one reused an address, a stale DNS answer might list only that instance
      // itself. It would then find no peers, and mistake the rollout for a first deploy.
      fleet.reusesAddresses = false;
      dns.freeze(DNS_CACHE_MS);
      await rollOut(fleet, () => {});
      // Make the old addresses refuse connections, as if their instances had not started yet.
      for (const host of hosts) internet.lit(host);
      await rollOut(fleet, () => {}, DNS_CACHE_MS + PROGRESS_DEADLINE_MS);
      dns.freeze(0);
      fleet.reusesAddresses = true;
    },
  },

  'blue-green deploy, and the shutdowns hang': {
    instances: 3,
    maxGapMs: 500,
    async run(fleet) {
      const blue = fleet.pods;
      for (const pod of blue.map(() => fleet.start())) await fleet.settled(pod);
      for (const pod of blue) pod.terminate(GRACE_MS);
      await fleet.until('the votes to move', GRACE_MS, () => fleet.voters.every((pod) => !blue.includes(pod)));
      await fleet.pass(500);
      const grants = (): number => blue.reduce((sum, pod) => sum + pod.grants, 0);
      const before = grants();
      await fleet.until('a grant to an instance that has left', GRACE_MS, () => grants() > before);
      await fleet.until('the kills', GRACE_MS, () => blue.every(({ isAlive }) => !isAlive));
    },
  },

  'the disk of the only voter fills up': {
    instances: 2,
    run: shrinkingAtOnce(async (fleet) => {
      const [pod] = fleet.voters as [Pod];
      pod.volume.isFull = true;
      await fleet.until('its vote to move', 20_000, () => fleet.voters.length === 1 && !fleet.voters.includes(pod));
      pod.volume.isFull = false;
    }),
  },
};
