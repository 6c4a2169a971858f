import { InitError } from 'lockd/service';
import { expectThat } from '../world/violation.ts';
import type { Application } from './application.ts';
import { clientUrlAt } from './context.ts';
import type { Fleet, Scenario } from './fleet.ts';
import { nameOf, otherAddressOf } from './network.ts';
import { SHORT_PAUSE_MS } from './operator.ts';
import type { Pod } from './pod.ts';

/** Runs `scenario` while the instances have a fixed `peers` list of these machines. */
async function withList(
  { context: { dns } }: Fleet,
  listed: readonly Pod[],
  scenario: () => Promise<void>,
): Promise<void> {
  dns.list = () => listed.map(({ url }) => url);
  await scenario();
  dns.list = undefined;
}

/** Reboots some machines, whose applications start before their DNS or their private interface is up. */
async function bootBefore(late: 'DNS' | 'interface', fleet: Fleet): Promise<void> {
  const { chance, context } = fleet;
  const { internet } = context;
  await fleet.scaleTo(chance.between(2, 4));
  const { pods } = fleet;
  const peers = pods.map(({ host }) => (late === 'DNS' ? nameOf(host) : host));
  await withList(fleet, pods, async () => {
    const rebooted = chance.sample(pods, chance.pick([1, pods.length]));
    for (const pod of rebooted) pod.kill();
    for (const { host, volume, domain } of rebooted) {
      if (!chance.oneIn(4)) internet.debian.add(host);
      if (late === 'DNS') internet.withoutDns.add(host);
      else internet.removeInterface(host);
      fleet.start({ host, volume, domain, peers, processes: chance.between(1, 2) });
    }
    await fleet.pass(chance.pick([100, 2000, 2000, 20_000]));
    internet.mendAll();
    // This process chooses another address than the running instance has.
    if (chance.oneIn(3)) chance.pick(fleet.pods).addProcess();
    await fleet.heal(45_000);
    await fleet.expectGrants(fleet.pods);
  });
}

/** Scenarios in which an instance starts with incomplete knowledge, or in another process. */
export const BOOT_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'boot before DNS': { mayLoseLocks: true, run: (fleet) => bootBefore('DNS', fleet) },
  'boot before the interface': { mayLoseLocks: true, run: (fleet) => bootBefore('interface', fleet) },

  'a running machine gets another address': {
    instances: 3,
    mayLoseLocks: true,
    async run(fleet) {
      const { chance, context, pods } = fleet;
      const { internet } = context;
      const peers = pods.map(({ host }) => nameOf(host));
      await withList(fleet, pods, async () => {
        const old = chance.pick(pods);
        const { host, volume, domain } = old;
        old.kill();
        if (chance.oneIn(2)) internet.debian.add(host);
        const pod = fleet.start({ host, volume, domain, peers, processes: chance.between(1, 2) });
        for (const address of [otherAddressOf(host), host]) {
          await fleet.heal();
          internet.removeInterface(host);
          await fleet.pass(chance.pick([0, 2000, 20_000]));
          internet.renumbered[address === host ? 'delete' : 'add'](host);
          internet.mendAll();
          await fleet.until(
            `a move to ${address}`,
            25_000,
            () => pod.controller?.report().client === clientUrlAt(address),
          );
        }
        await fleet.heal();
        await fleet.expectGrants(fleet.pods);
      });
    },
  },

  'the only voter is restored': {
    mayLoseLocks: true,
    async run(fleet) {
      const { chance, clusterId: replaces } = fleet;
      // With one instance, the backup does not know the learner.
      await fleet.scaleTo(1);
      await fleet.scaleTo(chance.between(1, 2));
      const [voter] = fleet.voters as [Pod];
      await fleet.expectGrants([voter]);
      const isLearnerListed = fleet.pods.length === 1 || chance.oneIn(2);
      const restore = voter.volume.backUp(chance.oneIn(2));
      await fleet.scaleTo(2);
      for (const _ of [1, 2]) await fleet.expectGrants(fleet.pods);
      await withList(fleet, isLearnerListed ? fleet.pods : [voter], async () => {
        voter.kill();
        restore();
        const restored = fleet.start({ host: voter.host, volume: voter.volume });
        await fleet.until('the advice', 20_000, () => /restored.*init --replaces/.test(restored.reason ?? ''));
        fleet.context.dns.list = undefined;
        await fleet.pass(chance.between(3000, 8000));
        const run = fleet.operator.beginInit({ replaces, force: true, pauseMs: SHORT_PAUSE_MS }, restored);
        await fleet.operator.finish();
        const source = run.lines.find((line) => line.startsWith('Recovering'));
        expectThat(source?.includes(` ${voter.host}:`) === false, "the cluster is recovered from the learner's log");
        await fleet.expectGrants(fleet.pods);
      });
      fleet.witness.reconnect();
    },
  },

  'the only listed instance restarts': {
    async run(fleet) {
      const { chance } = fleet;
      await fleet.scaleTo(chance.between(2, 4));
      const seed = chance.pick(fleet.pods);
      await withList(fleet, [seed], async () => {
        await fleet.terminate([seed]);
        const pod = fleet.start({ host: seed.host, volume: chance.oneIn(2) ? seed.volume : undefined });
        await fleet.pass(14_000);
        const run = fleet.operator.beginInit({}, pod);
        await fleet.operator.finish();
        expectThat(run.outcome instanceof InitError, 'a plain init is refused');
        await fleet.heal();
      });
    },
  },

  'the processes of each machine are replaced': {
    async run(fleet) {
      const { chance } = fleet;
      await fleet.scaleTo(chance.between(1, 3));
      for (const pod of fleet.pods) {
        const name = pod.volume.record?.name;
        const old = pod.thread?.owner as Application;
        const next = pod.addProcess();
        await fleet.until('a session', 10_000, () => next.hasSession);
        if (chance.oneIn(2)) old.close();
        else pod.endProcess(old, 'is killed');
        await fleet.until('the drain to end', 6000, () => !old.process.isAlive);
        await fleet.until('the takeover', 5000, () => pod.controller !== undefined && pod.thread?.owner !== old);
        await fleet.heal();
        expectThat(pod.volume.record?.name === name, 'a machine keeps its member when a process ends');
      }
    },
  },

  'a machine with two processes leaves': {
    instances: 2,
    async run(fleet) {
      const [pod] = fleet.voters as [Pod];
      const added = pod.addProcess();
      await fleet.until('a session', 10_000, () => added.hasSession);
      for (const application of fleet.chance.sample(pod.applications, 2)) {
        application.close();
        await fleet.pass(fleet.chance.pick([0, 3, 30, 300, 2000]));
      }
      await fleet.until('the processes to exit', 15_000, () => !pod.isAlive);
    },
  },
};
