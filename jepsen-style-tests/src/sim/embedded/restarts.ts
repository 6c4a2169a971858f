/** Scenarios for orderly stops: with `minVoters: 3`, and with the logs that leavers keep. */
import { timing } from 'lockd/service';
import { expectThat, Violation } from '../world/violation.ts';
import type { Fleet, Scenario } from './fleet.ts';
import { SHORT_PAUSE_MS } from './operator.ts';
import type { Pod } from './pod.ts';
import { Volume } from './volume.ts';

/** `once` jobs whose completion a cluster has acknowledged. */
export class Records {
  readonly #fleet: Fleet;
  readonly #names: string[] = [];

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Starts a new job, which counts if it is acknowledged. */
  tryToAdd(pod: Pod): void {
    const name = `record ${this.#fleet.world.nowUs}`;
    pod.applications[0]?.runJob(name, () => this.#names.push(name));
  }

  async add(pod: Pod): Promise<void> {
    const { length } = this.#names;
    this.tryToAdd(pod);
    await this.#fleet.until('a record', 20_000, () => this.#names.length > length);
  }

  async expectAllAt(pod: Pod): Promise<void> {
    const { judge, counters } = this.#fleet.context;
    let open = this.#names.length;
    for (const name of this.#names)
      pod.applications[0]?.runJob(name, (hasRun) => {
        if (hasRun) judge.fail('one lost disk loses no record', `the job of ${name} has run again`);
        counters.add('record survived a lost disk');
        open--;
      });
    await this.#fleet.until('the records', 30_000, () => open === 0);
  }
}

function boot(fleet: Fleet, { host, volume, domain }: Pod, processes = 1): Pod {
  return fleet.start({ host, volume, domain, processes });
}

function untilExited(fleet: Fleet, pods: readonly Pod[]): Promise<void> {
  return fleet.until('the shutdowns to end', 30_000, () => pods.every(({ isAlive }) => !isAlive));
}

/** Restarts the machines in turn with another `minVoters`. Meanwhile their options differ. */
async function deployOption(fleet: Fleet, minVoters: Fleet['minVoters']): Promise<void> {
  fleet.minVoters = minVoters;
  for (const pod of fleet.chance.sample(fleet.pods, fleet.pods.length)) {
    pod.terminate();
    await untilExited(fleet, [pod]);
    boot(fleet, pod);
    await fleet.heal();
  }
}

/** Runs a scenario with `minVoters: 3`. It removes the option afterwards, because other scenarios scale down. */
export function withOption(run: Scenario['run']): Scenario['run'] {
  return async (fleet) => {
    const { judge } = fleet.context;
    await deployOption(fleet, 3);
    judge.keepsVoters = true;
    await run(fleet);
    await fleet.heal();
    judge.keepsVoters = false;
    await deployOption(fleet, undefined);
  };
}

/** Runs a scenario with `minVoters: 1`, with which the stop of one of three voters shrinks the cluster at once. */
export function shrinkingAtOnce(run: Scenario['run']): Scenario['run'] {
  return async (fleet) => {
    await deployOption(fleet, 1);
    await run(fleet);
    await fleet.heal();
    await deployOption(fleet, undefined);
  };
}

/** Stops, crashes and boots the machines at random. Resolves to the latest instance of each, running or not. */
async function stopAndBoot(fleet: Fleet, records: Records, beforeBoot = (): void => {}): Promise<Pod[]> {
  const { chance } = fleet;
  const machines = [...fleet.pods];
  await records.add(chance.pick(machines));
  for (let steps = chance.between(2, 12); steps > 0; steps--) {
    const pod = chance.pick(machines);
    if (pod.isAlive) {
      records.tryToAdd(chance.pick(fleet.pods));
      if (chance.oneIn(4)) pod.kill();
      else pod.terminate(chance.pick([undefined, undefined, undefined, 1050, 4000]));
    } else {
      beforeBoot();
      machines[machines.indexOf(pod)] = boot(fleet, pod, chance.pick([1, 1, 2, 3]));
    }
    await fleet.pass(chance.pick([10, 400, 1100, 2500, 6000]));
  }
  return machines;
}

async function bootAll(fleet: Fleet, machines: readonly Pod[]): Promise<void> {
  await untilExited(
    fleet,
    machines.filter(({ isStopping }) => isStopping),
  );
  for (const pod of machines) if (!pod.isAlive) boot(fleet, pod);
}

/**
 * Checks the promise of `minVoters: 3`. After any stops, crashes and boots, any one machine may be lost with its disk:
 * the others grant locks without an operator, and have every acknowledged record.
 */
export async function loseAnyMachine(fleet: Fleet): Promise<void> {
  const { chance } = fleet;
  const records = new Records(fleet);
  const machines = await stopAndBoot(fleet, records);
  const [lost, ...others] = chance.sample(machines, machines.length) as [Pod, ...Pod[]];
  lost.kill();
  await bootAll(fleet, others);
  // A grant that was on its way proves nothing.
  await fleet.pass(1000);
  await fleet.expectGrants(fleet.pods).catch((error: unknown) => {
    throw fleet.pods.some(({ leads }) => leads)
      ? error
      : new Violation('all machines but one grant', (error as Error).message);
  });
  await records.expectAllAt(chance.pick(fleet.pods));
  fleet.start();
}

/** Replaces the cluster, and expects that the command has named the source before the confirmation, and has used it. */
async function expectRecoveryFrom(fleet: Fleet, source: string, records: Records): Promise<void> {
  const { operator, pods, clusterId: replaces, witness } = fleet;
  await fleet.pass(5000);
  for (const [force, start] of [
    [false, 'Likely source'],
    [true, 'Recovering from'],
  ] as const) {
    const { lines } = operator.beginInit({ replaces, force, pauseMs: SHORT_PAUSE_MS }, pods[0]);
    await operator.finish();
    expectThat(
      lines.some((line) => line.startsWith(start) && line.includes(source)),
      `${start} ${source}`,
    );
    await fleet.pass(100);
  }
  witness.reconnect();
  await fleet.expectGrants(pods);
  await records.expectAllAt(fleet.chance.pick(pods));
  await fleet.until('the deletion of member.left', 25_000, () => pods.every(({ volume }) => !volume.hasLeftLog));
}

/** Replaces three instances by ones with empty disks, and waits only for `settled()`. */
async function deployQuickly(fleet: Fleet): Promise<void> {
  const hasSurge = fleet.chance.oneIn(4);
  for (const old of fleet.chance.sample(fleet.pods, 3)) {
    if (!hasSurge) await fleet.terminate([old]);
    const pod = fleet.start();
    const isReady = (await fleet.settled(pod)) === 'ready';
    if (hasSurge) await fleet.terminate([old]);
    else if (isReady) expectThat(pod.controller?.service !== undefined, 'the third instance is ready only with a node');
  }
}

export const RESTART_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'a machine is lost while another restarts': {
    instances: 3,
    weight: 2,
    mayLoseLocks: true,
    async run(fleet) {
      const { chance, context } = fleet;
      const records = new Records(fleet);
      const [restarting, lost, staying] = chance.sample(fleet.pods, 3) as [Pod, Pod, Pod];
      context.judge.keepsVoters = true;
      await fleet.terminate([restarting]);
      await records.add(staying);
      await fleet.pass(chance.between(0, 20_000));
      lost.kill();
      boot(fleet, restarting);
      await fleet.pass(1000);
      await fleet.expectGrants(fleet.pods);
      await records.expectAllAt(chance.pick(fleet.pods));
      fleet.start();
      await fleet.heal();
      context.judge.keepsVoters = false;
    },
  },

  'three instances become two': {
    instances: 3,
    async run(fleet) {
      await fleet.terminate(fleet.chance.sample(fleet.pods, 1));
      await fleet.pass(timing.RESTART_MS - 10_000);
      expectThat(fleet.voters.length === 2, 'the voter that has stopped keeps its vote for the time of a restart');
      await fleet.until('a single voter', 20_000, () => fleet.voters.length === 1);
    },
  },

  'minVoters: one of three machines is lost': {
    instances: 3,
    weight: 4,
    mayLoseLocks: true,
    run: withOption(loseAnyMachine),
  },
  'minVoters: one of five machines is lost': { instances: 5, mayLoseLocks: true, run: withOption(loseAnyMachine) },

  'minVoters: three of five machines stop': {
    instances: 5,
    run: withOption(async (fleet) => {
      const { chance } = fleet;
      const stopping = chance.sample(fleet.pods, 3);
      for (const pods of chance.oneIn(2) ? [stopping] : stopping.map((pod) => [pod])) await fleet.terminate(pods);
      await fleet.expectGrants(fleet.pods);
      await bootAll(fleet, stopping);
    }),
  },

  'minVoters: quick deploy onto empty disks': { instances: 3, run: withOption(deployQuickly) },

  'minVoters: quick deploy while dead learners fill the cluster': {
    instances: 3,
    run: withOption(async (fleet) => {
      await fleet.scaleTo(10);
      const { pods, voters } = fleet;
      for (const pod of pods) if (!voters.includes(pod)) pod.kill();
      await fleet.pass(fleet.chance.pick([600, 6000]));
      await deployQuickly(fleet);
    }),
  },

  'minVoters: blue-green deploy': {
    instances: 3,
    causes: ['stop'],
    maxGapMs: 500,
    run: withOption(async (fleet) => {
      const blue = fleet.pods;
      for (const pod of blue.map(() => fleet.start())) await fleet.settled(pod);
      await fleet.terminate(blue);
    }),
  },

  'minVoters: the machines differ': {
    instances: 3,
    mayLoseLocks: true,
    async run(fleet) {
      const records = new Records(fleet);
      await deployOption(fleet, fleet.chance.pick([3, undefined]));
      const alternate = (): void => {
        fleet.minVoters = fleet.minVoters === 3 ? undefined : 3;
      };
      await bootAll(fleet, await stopAndBoot(fleet, records, alternate));
      await fleet.heal();
      await records.expectAllAt(fleet.chance.pick(fleet.pods));
      await deployOption(fleet, undefined);
    },
  },

  'the last machine of a serial shutdown is lost': {
    instances: 3,
    mayLoseLocks: true,
    async run(fleet) {
      const { chance, context } = fleet;
      const records = new Records(fleet);
      const [first, second, last] = chance.sample(fleet.pods, 3) as [Pod, Pod, Pod];
      for (const pod of [first, second]) {
        await records.add(last);
        // A learner gets an entry a moment after the only voter has acknowledged it.
        await fleet.pass(200);
        await fleet.terminate([pod]);
      }
      await fleet.expectGrants([last]);
      last.kill();
      // The longest log of all, but its record names another cluster.
      const volume = new Volume(context, chance.split('foreign'));
      volume.prepareLeftLog(last.volume, 'foreign')();
      for (const pod of [first, second]) boot(fleet, pod);
      fleet.start({ volume });
      const source = fleet.pods.find((pod) => pod.volume === second.volume);
      await expectRecoveryFrom(fleet, `.left of ${source?.host}:`, records);
    },
  },

  'the last voter has a stale member.left': {
    instances: 3,
    mayLoseLocks: true,
    async run(fleet) {
      const records = new Records(fleet);
      const [survivor] = fleet.chance.sample(fleet.pods, 1) as [Pod];
      const addStaleLog = survivor.volume.prepareLeftLog(survivor.volume, 'own');
      await records.add(survivor);
      await fleet.pass(200);
      for (const pod of fleet.pods) pod.kill();
      addStaleLog();
      const { host } = boot(fleet, survivor);
      while (fleet.pods.length < 3) fleet.start();
      await expectRecoveryFrom(fleet, `the log of ${host}:`, records);
    },
  },
};
