/** Rolling upgrades. The earlier version is today's code, limited to a lower cluster level and data format. */
import type { NodeId } from '@lockd/raft';
import { LATEST_LEVEL } from 'lockd/service';
import { expectThat } from '../world/violation.ts';
import type { Fleet } from './fleet.ts';
import type { Pod } from './pod.ts';

const EARLIER_LEVEL = LATEST_LEVEL - 1;
const MAX_FAULT_MS = 3000;
const MAX_RISE_MS = 25_000;

/**
 * Beginnings in which the earlier version creates the cluster. They end before the workloads start, whose schedules
 * need the latest level.
 */
export const UPGRADE_BEGINNINGS: Readonly<Record<string, (fleet: Fleet) => Promise<void>>> = {
  async 'upgrade from an earlier level'(fleet) {
    const { chance, context, witness } = fleet;
    fleet.level = EARLIER_LEVEL;
    const count = chance.pick([3, 3, 4]);
    while (fleet.pods.length < count) fleet.start();
    await fleet.operator.init({});
    witness.start();
    await fleet.heal();
    const { anchor } = witness;
    expectThat(levelOf(fleet) === EARLIER_LEVEL, 'a new cluster has the level of its instances');

    context.judge.onLevelRaised = (members) => {
      const earlier = fleet.pods.find(
        ({ level, volume }) => level < LATEST_LEVEL && members.includes(volume.record?.name as NodeId),
      );
      if (earlier !== undefined) context.judge.fail('levels', `the level rises, but ${earlier.host} is not upgraded`);
    };
    if (chance.oneIn(2)) {
      await deploy(fleet, LATEST_LEVEL, chance.between(1, count - 1));
      await deploy(fleet, EARLIER_LEVEL, count);
      context.counters.add('upgrade rolled back');
    }
    await deploy(fleet, LATEST_LEVEL, count - 1);
    const early = await fleet.operator.finishUpgrade();
    expectThat(early?.ok !== true, 'finish-upgrade waits for every member');
    if (early?.ok === false && early.reason === 'not-upgraded') context.counters.add('finish-upgrade refused');
    await finishUnderFaults(fleet);
    context.judge.onLevelRaised = undefined;
    if (chance.oneIn(2)) await rollBackTooLate(fleet);
    await fleet.heal();
    expectThat(anchor?.held === true, 'an upgrade loses no lock');
  },
};

function levelOf({ context }: Fleet): number | undefined {
  return context.judge.newest?.level;
}

/** Replaces up to `count` instances of the other version, one at a time. Half of the steps meet a fault. */
async function deploy(fleet: Fleet, level: number, count: number): Promise<void> {
  const { chance } = fleet;
  fleet.level = level;
  for (let done = 0; done < count; done++) {
    const [old] = chance.sample(
      fleet.pods.filter((pod) => pod.level !== level),
      1,
    );
    if (old === undefined) return;
    const way = chance.pick(['in place', 'with surge', 'after a crash']);
    if (way === 'with surge') await fleet.settled(fleet.start());
    if (way === 'after a crash') old.kill();
    else old.terminate();
    if (chance.oneIn(2)) {
      await fleet.pass(chance.below(chance.pick([50, 1500])));
      await strike(fleet, chance.pick(fleet.pods.filter((pod) => pod !== old)));
    }
    await fleet.until(`${old.host} to exit`, 30_000, () => !old.isAlive);
    if (way !== 'with surge') fleet.start({ volume: old.volume });
    await fleet.heal();
  }
}

/** Crashes an instance or cuts it off. Resolves when it is back, with its version and its disk. */
async function strike(fleet: Fleet, pod: Pod): Promise<void> {
  const { chance, context } = fleet;
  const isCrash = chance.oneIn(2);
  context.trace.event(fleet.world.nowUs, 'fault', `${isCrash ? 'crash' : 'isolation'} of ${pod.host}`);
  if (isCrash) pod.kill();
  else context.internet.isolate([pod.host]);
  await fleet.pass(chance.below(MAX_FAULT_MS));
  if (isCrash) fleet.start({ volume: pod.volume, level: pod.level });
  else context.internet.mendAll();
}

/** Upgrades the last instance, with a fault around the entry that raises the level. */
async function finishUnderFaults(fleet: Fleet): Promise<void> {
  const { chance, world } = fleet;
  const last = chance.pick(fleet.pods.filter(({ level }) => level < LATEST_LEVEL));
  last.kill();
  fleet.start({ volume: last.volume });
  const isWritten = ({ controller }: Pod): boolean => controller?.service?.driver.formatInUse() === LATEST_LEVEL;
  for (const untilUs = world.nowUs + MAX_RISE_MS * 1000; !fleet.pods.some(isWritten); await fleet.pass(1))
    expectThat(world.nowUs < untilUs, 'the leader raises the level by itself');
  await world.run(world.nowUs + chance.below(chance.pick([1000, 15_000])));
  if (levelOf(fleet) !== LATEST_LEVEL) fleet.context.counters.add('fault before the level was committed');
  const leader = fleet.pods.find(({ leads }) => leads);
  await strike(fleet, leader !== undefined && chance.oneIn(2) ? leader : chance.pick(fleet.pods));
  await fleet.until('every node to have the new level', MAX_RISE_MS, () =>
    fleet.pods.every(({ thread }) => thread?.table?.level === LATEST_LEVEL),
  );
  await fleet.heal();
}

/** Starts the earlier version after the level has risen, on a member's disk or an empty one, and upgrades it again. */
async function rollBackTooLate(fleet: Fleet): Promise<void> {
  const member = fleet.chance.oneIn(2) ? fleet.chance.pick(fleet.pods) : undefined;
  member?.kill();
  const late = fleet.start({ volume: member?.volume, level: EARLIER_LEVEL });
  const { record } = late.volume;
  await fleet.pass(8000);
  expectThat(late.controller?.service === undefined, 'an earlier version runs no node at a later level');
  expectThat(late.volume.record === record, 'an earlier version leaves the data directory unchanged');
  fleet.context.counters.add('rollback refused');
  late.kill();
  fleet.start({ volume: late.volume });
}
