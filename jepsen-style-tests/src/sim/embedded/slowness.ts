/** Scenarios in which the writes of voters are slow or stalled, as when an application fills its thread pools. */
import { expectThat } from '../world/violation.ts';
import type { Fleet, Scenario } from './fleet.ts';
import type { Pod } from './pod.ts';
import { shrinkingAtOnce } from './restarts.ts';

export const SLOWNESS_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'every write is slow': {
    instances: 3,
    run: (fleet) =>
      keepingSessions(fleet, async () => {
        slowDown(fleet, fleet.chance.pick([400, 700, 2000]));
        await expectProgress(fleet);
        slowDown(fleet, 0);
      }),
  },

  'the leader dies while every write is slow': {
    instances: 3,
    async run(fleet) {
      slowDown(fleet, fleet.chance.pick([400, 700]));
      await fleet.pass(fleet.chance.below(4000));
      leaderOf(fleet).kill();
      await expectProgress(fleet);
      slowDown(fleet, 0);
      fleet.start();
    },
  },

  'every write stalls': {
    instances: 3,
    run: (fleet) =>
      keepingSessions(fleet, async () => {
        await stallLeader(fleet);
        // The others store the leader's last entry quickly, and stall before its write is overdue.
        await fleet.pass(fleet.chance.below(250));
        await stallAll(fleet);
      }),
  },

  'the voters stall one after another': {
    instances: 3,
    run: (fleet) =>
      keepingSessions(fleet, async () => {
        const apartMs = fleet.chance.pick([200, 600, 1000, 5000]);
        for (const { volume } of fleet.chance.sample(fleet.pods, 3)) {
          volume.disk?.holdSyncs();
          await fleet.pass(apartMs);
        }
        await stallAll(fleet);
      }),
  },

  'the leader stalls while a voter is down': {
    instances: 3,
    async run(fleet) {
      const leader = leaderOf(fleet);
      const down = fleet.chance.pick(fleet.pods.filter((pod) => pod !== leader));
      down.kill();
      await keepingSessions(fleet, () => stallAll(fleet, [leader], 25_000));
      fleet.start({ volume: down.volume });
    },
  },

  'a voter leaves while the leader stalls': {
    instances: 3,
    run: shrinkingAtOnce(async (fleet) => {
      const leader = leaderOf(fleet);
      const [leaving, staying] = fleet.chance.sample(
        fleet.pods.filter((pod) => pod !== leader),
        2,
      ) as [Pod, Pod];
      const { disk } = leader.volume;
      // The cluster shrinks a second after the signal.
      fleet.world.in(fleet.chance.below(500_000), () => disk?.holdSyncs());
      await fleet.pass(fleet.chance.below(1000));
      await fleet.terminate([leaving]);
      await fleet.expectGrants([staying]);
      disk?.releaseSyncs();
      fleet.start();
    }),
  },

  'the voters stall, and a learner dies meanwhile': {
    instances: 4,
    async run(fleet) {
      const { voters, pods, world } = fleet;
      const learner = pods.find((pod) => !voters.includes(pod));
      world.in(5_900_000, () => learner?.kill());
      await stallLeader(fleet);
      await stallAll(fleet, voters);
    },
  },

  'a follower pauses while its writes and those of the leader stall': {
    instances: 3,
    run: (fleet) =>
      keepingSessions(fleet, async () => {
        const leader = await stallLeader(fleet);
        const follower = fleet.chance.pick(fleet.pods.filter((pod) => pod !== leader));
        fleet.world.in(4_000_000, () => follower.thread?.process.stall(1_200_000));
        await stallAll(fleet, [leader, follower]);
      }),
  },

  'every write stalls while the clients move to a new leader': {
    instances: 3,
    run: (fleet) =>
      keepingSessions(fleet, async () => {
        const first = await stallLeader(fleet);
        const { world } = fleet;
        first.thread?.process.arrive(() => first.controller?.service?.driver.transferLeadership(undefined));
        const hasMoved = (): boolean => fleet.pods.some((pod) => pod !== first && pod.leads);
        await world.run(world.nowUs + 2_000_000, hasMoved);
        expectThat(hasMoved(), 'a leader with a hung disk can hand over');
        await fleet.pass(fleet.chance.pick([0, fleet.chance.below(150)]));
        // One write gets through in between, and may commit an attach that its client has given up on.
        await stallAll(fleet);
        await stallAll(fleet);
      }),
  },

  'the thread pools are full': {
    instances: 3,
    run: (fleet) =>
      keepingSessions(fleet, async () => {
        const { chance, pods } = fleet;
        const fullMs = chance.between(6000, 20_000);
        for (const pod of chance.sample(pods, chance.between(1, 3))) pod.volume.fillPool(fullMs);
        await fleet.pass(fullMs);
      }),
  },
};

function leaderOf(fleet: Fleet): Pod {
  const leader = fleet.pods.find((pod) => pod.leads);
  expectThat(leader !== undefined, 'the cluster has a leader');
  return leader as Pod;
}

function slowDown(fleet: Fleet, ms: number): void {
  for (const { volume } of fleet.pods) volume.slowMs = ms;
}

/** Stalls the leader's disk, and returns the leader once a write is stuck there. */
async function stallLeader(fleet: Fleet): Promise<Pod> {
  const leader = leaderOf(fleet);
  leader.volume.disk?.holdSyncs();
  await fleet.until('a write', 5000, () => (leader.controller?.service?.driver.pendingWriteMs ?? 0) > 10);
  return leader;
}

async function stallAll(fleet: Fleet, pods: readonly Pod[] = fleet.pods, atLeastMs = 6000): Promise<void> {
  const disks = pods.map(({ volume }) => volume.disk);
  for (const disk of disks) disk?.holdSyncs();
  await fleet.pass(fleet.chance.between(atLeastMs, 30_000));
  for (const disk of disks) disk?.releaseSyncs();
  fleet.world.touch();
}

async function expectProgress(fleet: Fleet): Promise<void> {
  const { witness } = fleet;
  const { waitMs } = witness;
  witness.waitMs = 10_000;
  for (let round = 0; round < 4; round++) {
    const { grants } = witness;
    await fleet.until('a grant in spite of slow writes', 25_000, () => witness.grants > grants);
  }
  witness.waitMs = waitMs;
}

/** Checks that no application loses its session, and with it its locks, because of `fault`. */
async function keepingSessions(fleet: Fleet, fault: () => Promise<void>): Promise<void> {
  const sessions = (): string => fleet.pods.flatMap((pod) => pod.applications.map(({ session }) => session)).join();
  // A session that the previous scenario has interrupted may still expire.
  await fleet.expectGrants(fleet.pods);
  const before = sessions();
  await fault();
  await fleet.expectGrants(fleet.pods);
  expectThat(sessions() === before, 'slow writes cost no session');
}
