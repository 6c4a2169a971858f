import { InitError, type InitRequest } from 'lockd/service';
import { expectThat } from '../world/violation.ts';
import { BOOT_SCENARIOS } from './boots.ts';
import { CRASH_SCENARIOS } from './crashes.ts';
import type { Fleet, Scenario } from './fleet.ts';
import { FULL_CLUSTER_SCENARIOS, LARGE_FLEET_SCENARIOS } from './large-fleets.ts';
import { LISTED_BEGINNINGS, LISTED_SCENARIOS } from './listed.ts';
import { MACHINE_SCENARIOS } from './machines.ts';
import { SHORT_PAUSE_MS } from './operator.ts';
import type { Pod } from './pod.ts';
import { RESTART_SCENARIOS } from './restarts.ts';
import { RESTORE_SCENARIOS } from './restores.ts';
import { ROLLOUT_SCENARIOS } from './rollouts.ts';
import { SLOWNESS_SCENARIOS } from './slowness.ts';
import { TICK_SCENARIOS } from './ticks.ts';
import { UPGRADE_BEGINNINGS } from './upgrades.ts';
import type { Volume } from './volume.ts';

/** The ways in which a run bootstraps its initial cluster of three instances. */
export const BEGINNINGS: Readonly<Record<string, (fleet: Fleet) => Promise<void>>> = {
  async 'first deploy beside instances without lockd'(fleet) {
    const old = [1, 2, 3].map(() => fleet.start({ hasLockd: false }));
    for (const pod of old) {
      expectThat((await fleet.settled(fleet.start())) === 'uninitialized', 'the first deploy is not stalled');
      await fleet.terminate([pod]);
    }
    await fleet.operator.init({});
  },

  async 'two concurrent inits'(fleet) {
    const pods = [1, 2, 3].map(() => fleet.start());
    await fleet.until('the instances to listen', 1000, () => pods.every(({ controller }) => controller !== undefined));
    await fleet.pass(fleet.chance.below(5000));
    const pauseMs = fleet.chance.pick([0, 0, 1000]);
    const first = fleet.operator.beginInit({ pauseMs });
    await fleet.pass(fleet.chance.pick([0, 0, 2, 10, 40]));
    const runs = [first, fleet.operator.beginInit({ pauseMs })];
    await fleet.until('both commands to end', 30_000, () => runs.every(({ outcome }) => outcome !== undefined));
    const failures = runs.flatMap(({ outcome }) => (outcome instanceof InitError ? outcome.code : []));
    expectThat(failures.length > 0, 'one of two inits fails');
    if (failures.length === 1) return;
    expectThat(failures.includes('unreachable'), 'one of two inits succeeds');
    await fleet.operator.init({});
  },
};

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'rolling deploy with surge': {
    instances: 3,
    causes: ['stop'],
    maxGapMs: 300,
    async run(fleet) {
      for (const old of fleet.chance.sample(fleet.pods, 3)) {
        await fleet.settled(fleet.start());
        await fleet.terminate([old]);
      }
    },
  },

  'rolling deploy without surge': {
    instances: 3,
    causes: ['stop'],
    maxGapMs: 300,
    async run(fleet) {
      for (const old of fleet.chance.sample(fleet.pods, 3)) {
        await fleet.terminate([old]);
        await fleet.settled(fleet.start());
      }
    },
  },

  'scale 3 to 12 to 3': {
    instances: 3,
    causes: ['stop'],
    maxGapMs: 500,
    async run(fleet) {
      await fleet.scaleTo(12);
      const others = fleet.pods.filter((pod) => !fleet.voters.includes(pod));
      await fleet.terminate([...fleet.voters, ...fleet.chance.sample(others, 6)]);
    },
  },

  'scale 3 to 1 to 3': {
    instances: 3,
    causes: ['stop'],
    maxGapMs: 500,
    async run(fleet) {
      await fleet.scaleTo(1);
      await fleet.scaleTo(3);
    },
  },

  'one of four killed for good': {
    instances: 4,
    // A machine that loses power does not close its connections, so grants may pause for one or two election timeouts.
    maxGapMs: 3000,
    async run(fleet) {
      fleet.chance.pick(fleet.pods).kill();
      await fleet.until('three voters', 10_000, () => fleet.voters.length === 3);
    },
  },

  'one of three down for a while': {
    instances: 3,
    async run(fleet) {
      const pod = fleet.chance.pick(fleet.pods);
      pod.kill();
      await fleet.pass(fleet.chance.between(100, 8000));
      fleet.start(fleet.chance.oneIn(2) ? { volume: pod.volume } : {});
    },
  },

  'SIGTERM to all, disks kept': {
    instances: 3,
    async run(fleet) {
      const { pods } = fleet;
      await fleet.terminate(pods);
      await restart(fleet, pods);
    },
  },

  'all killed, disks kept': {
    instances: 4,
    async run(fleet) {
      const { pods } = fleet;
      for (const pod of pods) pod.kill();
      await restart(fleet, pods);
    },
  },

  'a voter leaves while another is dead': {
    instances: 3,
    async run(fleet) {
      const [dead, leaving] = fleet.chance.sample(fleet.voters, 2) as [Pod, Pod];
      dead.kill();
      await fleet.pass(fleet.chance.below(6000));
      await fleet.terminate([leaving]);
    },
  },

  'partition during a scale-up': {
    instances: 3,
    async run(fleet) {
      const old = fleet.pods;
      const fresh = [1, 2, 3].map(() => fleet.start());
      await fleet.pass(fleet.chance.pick([0, fleet.chance.below(500)]));
      const side = fleet.chance.oneIn(2) ? fresh : fleet.chance.sample([...old, ...fresh], 3);
      const { internet } = fleet.context;
      internet.isolate(side.map(({ host }) => host));
      await fleet.pass(fleet.chance.between(1000, 9000));
      internet.mendAll();
    },
  },

  'crash during a handover, for good': {
    instances: 5,
    async run(fleet) {
      const leaving = fleet.chance.pick(fleet.voters);
      leaving.terminate();
      await fleet.pass(fleet.chance.below(60));
      fleet.chance.pick(fleet.pods).kill();
      await fleet.until('the handover to end', 20_000, () => !leaving.isAlive);
    },
  },

  'crash during a handover, disk kept': {
    instances: 3,
    async run(fleet) {
      const leaving = fleet.chance.pick(fleet.voters);
      leaving.terminate();
      // A second after a voter's SIGTERM, the cluster shrinks to one voter. Crash an instance at about that moment.
      await fleet.pass(fleet.chance.between(980, 1100));
      const victim = fleet.chance.pick(fleet.pods);
      victim.kill();
      await restart(fleet, [victim]);
      await fleet.until('the handover to end', 20_000, () => !leaving.isAlive);
      while (fleet.pods.length < 3) fleet.start();
    },
  },

  'a member misses its removal': {
    instances: 3,
    async run(fleet) {
      const absent = fleet.chance.pick(fleet.pods);
      absent.kill();
      await fleet.settled(fleet.start());
      await fleet.heal();
      await fleet.terminate(fleet.chance.sample(fleet.pods, 2));
      await fleet.pass(30_000);
      fleet.start({ volume: absent.volume });
      fleet.start();
    },
  },

  'the disk of a follower hangs': {
    instances: 4,
    async run(fleet) {
      const pod = fleet.chance.pick(followersOf(fleet));
      const { disk } = pod.volume;
      disk?.holdSyncs();
      await fleet.until('its vote to move', 15_000, () => fleet.voters.length === 3 && !fleet.voters.includes(pod));
      disk?.releaseSyncs();
    },
  },

  'the disk of a voter fails': {
    instances: 3,
    async run(fleet) {
      const pod = fleet.chance.pick(fleet.voters);
      const name = pod.volume.record?.name;
      const service = pod.controller?.service;
      pod.volume.disk?.failNext('batch');
      // After a write error, the instance rejoins under a new name. If no leader admits it soon, it restarts its node
      // with the old data directory instead.
      const hasRestarted = (): boolean => (pod.controller?.service ?? service) !== service && pod.state === 'ready';
      await fleet.until('it to join again', 15_000, () => pod.volume.record?.name !== name || hasRestarted());
    },
  },

  // In the next two scenarios, the leader still answers join requests, but cannot commit them: its quorum needs a voter
  // whose node has stopped after a write error.
  'one write fails while a voter dies': {
    instances: 3,
    async run(fleet) {
      const [dead, failing] = followersOf(fleet);
      dead?.kill();
      failing?.volume.disk?.failNext('batch');
      await fleet.pass(2000);
      fleet.start();
    },
  },

  'one write of two voters fails, no seat is free': {
    instances: 11,
    async run(fleet) {
      for (const { volume } of followersOf(fleet)) volume.disk?.failNext('batch');
      await fleet.pass(2000);
    },
  },

  'everything at once, disks kept': {
    instances: 4,
    async run(fleet) {
      const { chance, context } = fleet;
      const all = [...fleet.pods];
      for (let faults = 0; faults < 14; faults++) {
        const [pod, ...others] = chance.sample(fleet.pods, 4);
        const fault =
          pod === undefined
            ? 'start'
            : chance.pick(['start', 'start', 'leave', 'leave', 'kill', 'stall', 'fill', 'cut', 'mend']);
        if (fault === 'start') all.push(fleet.start({ volume: chance.oneIn(2) ? unusedVolumes(all)[0] : undefined }));
        else if (fault === 'leave' && pod !== undefined) pod.terminate();
        else if (fault === 'kill') pod?.kill();
        else if (fault === 'stall') pod?.stall(1000 * chance.between(100, 7000));
        else if (fault === 'fill') pod?.volume.fillPool(chance.between(100, 7000));
        else if (fault === 'cut') for (const { host } of others) context.internet.cut(pod?.host ?? '', host);
        else if (fault === 'mend') context.internet.mendAll();
        await fleet.pass(chance.pick([10, 200, 1100, 2500]));
      }
      context.internet.mendAll();
      await fleet.until('the handovers to end', 30_000, () => fleet.pods.every(({ isStopping }) => !isStopping));
      for (const volume of unusedVolumes(all)) fleet.start({ volume });
      while (fleet.pods.length < 3) fleet.start();
    },
  },

  'quorum lost, init --replaces': {
    instances: 3,
    mayLoseLocks: true,
    async run(fleet) {
      const { chance, clusterId: replaces } = fleet;
      const { anchor } = fleet.witness;
      const lost = chance.sample(fleet.voters, chance.pick([2, 2, 3]));
      for (const pod of lost) pod.kill();
      while (fleet.pods.length < 3) fleet.start();
      await fleet.pass(chance.between(1000, 6000));
      const request = { replaces, force: true, pauseMs: chance.oneIn(8) ? undefined : SHORT_PAUSE_MS };
      const [survivor] = fleet.voters;
      if (chance.oneIn(2)) await interruptInit(fleet, request);
      else if (survivor !== undefined) await restartDuringPause(fleet, request, survivor);
      const { clusterId } = await fleet.operator.init(request);
      await fleet.until('all to follow', 15_000, () =>
        fleet.pods.every((pod) => pod.controller?.report().cluster?.id === clusterId),
      );
      // Sometimes restart one of the lost voters. Alone it has no quorum, so it cannot revive the old cluster.
      if (chance.oneIn(2)) fleet.start({ volume: lost[0]?.volume });
      await fleet.until('the old lease to end', 60_000, () => anchor?.held !== true);
    },
  },

  ...ROLLOUT_SCENARIOS,
  ...MACHINE_SCENARIOS,
  ...CRASH_SCENARIOS,
  ...BOOT_SCENARIOS,
  ...RESTART_SCENARIOS,
  ...SLOWNESS_SCENARIOS,
  ...TICK_SCENARIOS,
  ...FULL_CLUSTER_SCENARIOS,
  ...RESTORE_SCENARIOS,
};

export const EMBEDDED_FAULTS: readonly string[] = Object.keys({
  ...BEGINNINGS,
  ...UPGRADE_BEGINNINGS,
  ...SCENARIOS,
  ...LARGE_FLEET_SCENARIOS,
  ...LISTED_BEGINNINGS,
  ...LISTED_SCENARIOS,
});

/** Starts a new instance on the disk of each of `pods`, in random order. Their addresses may change. */
async function restart(fleet: Fleet, pods: readonly Pod[]): Promise<void> {
  for (const { volume } of fleet.chance.sample(pods, pods.length)) {
    await fleet.pass(fleet.chance.below(1500));
    fleet.start({ volume });
  }
}

function followersOf(fleet: Fleet): Pod[] {
  return fleet.voters.filter((pod) => pod.controller?.status().role !== 'leader');
}

/** Returns the volumes that hold a member's data but are not used by a running instance. */
function unusedVolumes(pods: readonly Pod[]): Volume[] {
  const isUnused = (volume: Volume): boolean => !pods.some((pod) => pod.volume === volume && pod.isAlive);
  return [...new Set(pods.map(({ volume }) => volume))].filter(
    (volume) => volume.record !== undefined && isUnused(volume),
  );
}

/** Restarts the only survivor while `lockd init` waits, and repeats the command if it fails. Its log must be used. */
async function restartDuringPause(fleet: Fleet, request: InitRequest, survivor: Pod): Promise<void> {
  const { chance, operator, context } = fleet;
  const empty = fleet.pods.find((pod) => pod !== survivor);
  const first = operator.beginInit(request, empty);
  const isWaiting = (): boolean => first.lines.some((line) => line.startsWith('Waiting'));
  await fleet.until('the pause', 120_000, () => !operator.isBusy || isWaiting());
  if (!operator.isBusy) return;
  await fleet.pass(chance.below(SHORT_PAUSE_MS - 500));
  survivor.kill();
  if (chance.oneIn(3)) await fleet.pass(chance.below(SHORT_PAUSE_MS));
  else await operator.finish();
  const returned = fleet.start({ volume: survivor.volume });
  await operator.finish();
  if (first.outcome instanceof InitError) {
    context.counters.add('recovery refused without its survivor');
    await fleet.until('the survivor to listen', 15_000, () => returned.controller !== undefined);
    const second = operator.beginInit(request, empty);
    await operator.finish();
    expectThat(!(second.outcome instanceof InitError), 'a repeated recovery succeeds');
  }
  expectThat(context.judge.newest?.source !== undefined, 'a recovery keeps the log that it has seen');
}

/** Starts `lockd init` and kills it at a random step. Sometimes also kills and restarts an instance. */
async function interruptInit(fleet: Fleet, request: InitRequest): Promise<void> {
  const { chance, world } = fleet;
  const run = fleet.operator.beginInit(request);
  const step = chance.pick(['voters of', 'Waiting', 'may run again']);
  const isReached = (): boolean => run.outcome !== undefined || run.lines.some((line) => line.includes(step));
  await world.run(world.nowUs + 120_000_000, isReached);
  await fleet.pass(chance.below(40));
  run.interrupt();
  fleet.context.counters.add('init interrupted');
  if (chance.oneIn(2)) return;
  const pod = chance.pick(fleet.pods);
  pod.kill();
  await restart(fleet, [pod]);
}
