import { Chance, Cuts, World } from '@lockd/raft/testing';
import { expect, test } from 'vitest';
import type { Member } from '../../src/sim/raft/member.ts';
import { MemberFaults } from '../../src/sim/raft/member-faults.ts';
import { Counters } from '../../src/sim/world/counters.ts';
import { FaultInjector } from '../../src/sim/world/fault-injector.ts';
import { Trace } from '../../src/sim/world/trace.ts';

function faultFreeWorld(): { readonly world: World; readonly injector: FaultInjector } {
  const world = new World();
  const chance = Chance.of(1, 'faults');
  const schedule = { enabled: [], everyUs: 1, untilUs: 0, chance, ambushChance: chance, limits: {} };
  return { world, injector: new FaultInjector({ world, trace: new Trace(), counters: new Counters() }, schedule) };
}

test('overlapping simulated faults that raise a network delay apply the highest value, and the original returns when all have ended', async () => {
  const { world, injector } = faultFreeWorld();
  const shape = { delay: 1 };
  const seen: number[] = [];
  world.at(0, () => injector.raise(shape, 'delay', 5, 20));
  world.at(10, () => injector.raise(shape, 'delay', 9, 20));
  world.at(15, () => injector.raise(shape, 'delay', 3, 30));
  for (const atUs of [5, 12, 25, 35, 50]) world.at(atUs, () => seen.push(shape.delay));
  await world.run(100);
  expect(seen).toEqual([5, 9, 9, 3, 1]);
});

test('a simulated disk condition caused by two faults lasts until both have ended, or until fault injection stops', async () => {
  const { world, injector } = faultFreeWorld();
  const told: string[] = [];
  const hold = (lastsUs: number): void =>
    injector.hold(told, 'disk', 1, lastsUs, (isHeld) => told.push(`${world.nowUs}: ${isHeld}`));
  world.at(0, () => hold(50));
  world.at(10, () => hold(20));
  world.at(60, () => hold(1_000));
  world.at(70, () => injector.end());
  await world.run(100);
  expect(told).toEqual(['0: 1', '10: 1', '30: 1', '50: 0', '60: 1', '70: 0']);
});

test('a simulated node that several faults have stopped restarts when the last of those faults ends', async () => {
  const { world, injector } = faultFreeWorld();
  const starts: number[] = [];
  const node = { isUp: false, start: () => starts.push(world.nowUs) } as unknown as Member;
  const faults = new MemberFaults(world, injector, [node]);
  world.at(0, () => faults.restartSoon(node, 50));
  world.at(10, () => faults.restartSoon(node, 20));
  world.at(40, () => faults.restartSoon(node, 30));
  await world.run(60);
  expect(starts).toEqual([]);
  await world.run(100);
  expect(starts).toEqual([70]);
});

test('in the simulated network, healing an already healed partition does not heal a later partition of the same link', () => {
  const cuts = new Cuts();
  const mendFirst = cuts.cut('a', 'b');
  cuts.mendHost('a');
  const mendSecond = cuts.cut('a', 'b');
  expect([mendFirst(), cuts.has('a', 'b')]).toEqual([false, true]);
  expect([mendSecond(), cuts.has('a', 'b')]).toEqual([true, false]);
});
