import { SimulatedProcess, World } from '@lockd/raft/testing';
import { describe, expect, test } from 'vitest';

const exact = { originMs: 0, ratePpm: 0 };

describe('virtual time', () => {
  test('simulated events run in order of time, and in order of scheduling at equal times', async () => {
    const world = new World();
    const seen: string[] = [];
    world.at(20, () => seen.push(`b at ${world.nowUs}`));
    world.at(10, () => world.in(10, () => seen.push(`c at ${world.nowUs}`)));
    world.at(10, () => seen.push(`a at ${world.nowUs}`));
    world.at(15, () => seen.push('never')).cancel();
    await world.run(100);
    expect(seen).toEqual(['a at 10', 'b at 20', 'c at 20']);
    expect(world.nowUs).toBe(100);
  });

  test('all pending promise callbacks run before the next simulated event', async () => {
    const world = new World();
    const seen: string[] = [];
    world.at(1, () => {
      world.touch();
      void (async (): Promise<void> => {
        for (let hop = 0; hop < 20; hop += 1) await Promise.resolve();
        seen.push('promise');
      })();
    });
    world.at(1, () => seen.push('next'));
    await world.run(1);
    expect(seen).toEqual(['promise', 'next']);
  });
});

describe('a simulated process', () => {
  test('after a stall, a simulated process runs timers, then I/O events, then setImmediate callbacks', async () => {
    const world = new World();
    const process = new SimulatedProcess('p', world, exact);
    const seen: string[] = [];
    process.clock.after(5, () => {
      seen.push(`timer at ${process.nowMs()}`);
      process.clock.endOfTurn(() => seen.push('turn end'));
    });
    process.stall(50_000);
    world.at(1_000, () => process.arrive(() => seen.push('message')));
    await world.run(100_000);
    expect(seen).toEqual(['timer at 50', 'message', 'turn end']);
  });

  test('timers of a simulated process with a fast clock fire proportionally early', async () => {
    const world = new World();
    const process = new SimulatedProcess('p', world, { originMs: 700, ratePpm: 200_000 });
    let firedUs = 0;
    process.clock.after(120, () => {
      firedUs = world.nowUs;
      expect(process.nowMs()).toBe(820);
    });
    await world.run(1_000_000);
    expect(firedUs).toBe(100_000);
  });

  test('timers of a simulated process follow its own clock when the clock’s rate changes', async () => {
    const world = new World();
    const process = new SimulatedProcess('p', world, exact);
    const firedMs: number[] = [];
    process.clock.after(100, () => firedMs.push(world.nowUs / 1000));
    process.clock.after(300, () => firedMs.push(world.nowUs / 1000));
    // Make the clock run 25% fast, and then 25% slow.
    world.at(20_000, () => process.setRate(250_000));
    world.at(100_000, () => process.setRate(-250_000));
    await world.run(1_000_000);
    expect(firedMs).toEqual([84, 340]);
    expect(process.nowMs()).toBe(795);
  });

  test('the clock and timers of a simulated process stop while it is suspended, and do not catch up afterwards', async () => {
    const world = new World();
    const process = new SimulatedProcess('p', world, exact);
    const seen: string[] = [];
    const note = (what: string) => (): void => {
      seen.push(`${what} at ${process.nowMs()}, truly at ${world.nowUs / 1000}`);
    };
    process.clock.after(30, note('timer of before'));
    world.at(10_000, () => process.suspend(100_000));
    world.at(20_000, () => process.arrive(note('message')));
    world.at(20_000, () => process.clock.after(5, note('timer of meanwhile')));
    await world.run(200_000);
    expect(seen).toEqual([
      'message at 10, truly at 110',
      'timer of meanwhile at 15, truly at 115',
      'timer of before at 30, truly at 130',
    ]);
    expect(process.sleptMs).toBe(100);
  });

  test('timers of a simulated process that resumes early are delayed only by the time it was suspended', async () => {
    const world = new World();
    const process = new SimulatedProcess('p', world, exact);
    const firedMs: number[] = [];
    process.clock.after(30, () => firedMs.push(world.nowUs / 1000));
    world.at(10_000, () => process.suspend(100_000));
    // The timer's original deadline has passed, so it has been rescheduled for after the full suspension.
    world.at(50_000, () => process.wakeUp());
    await world.run(200_000);
    expect(firedMs).toEqual([70]);
  });

  test('a dead simulated process runs no timers and receives no messages', async () => {
    const world = new World();
    const process = new SimulatedProcess('p', world, exact);
    const seen: string[] = [];
    process.clock.after(5, () => seen.push('timer'));
    process.arrive(() => seen.push('message'));
    process.die();
    await world.run(100_000);
    expect(seen).toEqual([]);
  });
});
