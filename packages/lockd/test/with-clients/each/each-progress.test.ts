/** Tests the counts of `tick.each` that operators see. */
import type { Tick } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { never, refuseNotes } from '../schedule/schedule-fixture.ts';
import { type Instance, id, ignore, like, range, sendAll, start } from './each-fixture.ts';

const TICK = Date.parse('2027-03-01T03:00:00Z');
const decline = () => Promise.reject(new Error('declined'));
/** Item 1 always fails. */
const charge =
  (items: number[], ms: number) =>
  ({ each }: Tick, { send }: Instance) =>
    each('charge', items, { id }, (item) => (item === 1 ? decline() : send(item, ms)));

describe('the counts', () => {
  test('rise during a run, and stay after it, in one note', async () => {
    const { cluster, a, batch } = await start(charge(range(6), 900));
    const seen = [await batch()];
    for (const _ of range(3)) {
      await cluster.advance('2s');
      seen.push(await batch());
      expect((await a.inspect('job')).completions?.filter(({ key }) => key.includes(' exists '))).toHaveLength(1);
    }
    const counts = { step: 'charge', failed: 1, total: 6, scheduledAt: TICK };
    expect(seen).toEqual([
      undefined,
      { ...counts, state: 'running', done: 2 },
      { ...counts, state: 'running', done: 4 },
      { ...counts, state: 'ended', done: 5 },
    ]);
  });

  test('are not written again while they do not change', async () => {
    const { cluster, a } = await start(({ each }) => each('send', [1], { id }, never));
    await cluster.advance('2s');
    let states = 0;
    void (async () => {
      for await (const _ of a.watch('job')) states += 1;
    })().catch(ignore);
    await cluster.advance('5s');
    expect(states).toBe(1);
  });

  test('have no total for a generator, and do not take its error for a failed item', async () => {
    function* items() {
      yield 1;
      throw new Error('connection lost');
    }
    const { batch } = await start(sendAll(items(), {}, 1));
    expect(await batch()).toMatchObject({ state: 'stopped', done: 1, failed: 0, total: null });
  });

  test.each([
    ['the largest step', [], 'b'],
    ['the first unsuccessful step', ['a', 'c'], 'a'],
  ])('are those of %s after the run', async (_, failing: string[], expected) => {
    const { batch } = await start(async ({ each }) => {
      for (const [step, count] of Object.entries({ a: 1, b: 3, c: 2 }))
        await each(step, range(count), { id }, failing.includes(step) ? decline : ignore).catch(ignore);
    });
    expect((await batch())?.step).toBe(expected);
  });

  test('keep the exact name of a step, and are omitted if it leaves no room', async () => {
    let step = '請求 100% pattern=x\n<b>\ud800\ufdd0';
    const { a, batch, runNow, warnings } = await start(({ each }) => each(step, [1], { id }, ignore));
    expect((await batch())?.step).toBe(step);
    step = 'x'.repeat(400);
    await runNow();
    expect([await batch(), (await a.listSchedules())[0]?.pattern, warnings()]).toEqual([
      undefined,
      '0 3 * * * UTC',
      [],
    ]);
  });

  test.each(['3s', 0] as const)(
    'are exact after close() with a drain of %s, and then include skipped items',
    async (drain) => {
      const { cluster, locks, batch, notes, startSecond } = await start(sendAll(range(5), { concurrency: 2 }, 1000));
      await cluster.advanceUntil(locks.close({ drain }));
      expect(await batch()).toMatchObject({ state: 'stopped', done: 2 });
      await startSecond();
      await cluster.advance(500);
      expect([await batch(), (await notes()).length]).toMatchObject([{ state: 'ended', done: 5 }, 1]);
    },
  );

  test('go on across a failover, and are stopped after a crash', async () => {
    const settings = { connect: { sessionTtl: '4s' } };
    const { cluster, locks, batch, cutOff } = await start(sendAll(range(99)), settings);
    await cluster.killLeader();
    await cluster.advance('4s');
    const last = await batch();
    expect([last?.state, Number(last?.done) > 5]).toEqual(['running', true]);
    cutOff(locks);
    await cluster.advance('5s');
    expect(await batch()).toEqual({ ...last, state: 'stopped' });
  });

  test('are hidden during a later run, and removed if that does not call `each`', async () => {
    const { cluster, batch, jumpTo, outcome } = await start((tick, own) =>
      tick.scheduledAt.getTime() === TICK ? sendAll([1], {}, 1)(tick, own) : own.sleep(3000),
    );
    await jumpTo('02T02:59:59');
    expect([await outcome(), await batch()]).toEqual(['running', undefined]);
    await cluster.advance('2s');
    expect([await outcome(), await batch()]).toEqual(['succeeded', undefined]);
  });

  test('are all that a failed runNow() changes', async () => {
    const items = range(3);
    const { a, batch, runNow, notes } = await start(charge(items, 1));
    const [before] = await a.listSchedules();
    items.push(3);
    await expect(runNow()).rejects.toThrow('1 error');
    const latestRun = { ...before?.latestRun, startedAt: expect.any(Number) };
    expect(await a.listSchedules()).toEqual([
      { ...before, latestRun, batch: { ...before?.batch, done: 3, total: 4, isOfFailedRunNow: true } },
    ]);
    expect(await notes()).toHaveLength(1);
    items.length = 1;
    await runNow();
    expect(await batch()).toEqual({ ...before?.batch, done: 1, failed: 0, total: 1 });
  });
});

describe('refused counts', () => {
  test('delay no item, and are made up', async () => {
    const { cluster, sent, batch, notes, warnings } = await start(sendAll(range(8), {}, 1000));
    const admit = refuseNotes();
    await cluster.advance('6s');
    expect([sent, await batch()]).toEqual([range(7), undefined]);
    admit();
    await cluster.advance('5s');
    expect([await batch(), (await notes()).length, warnings()]).toMatchObject([{ state: 'ended', done: 8 }, 1, []]);
  });

  test('of a failed runNow() leave the pattern and the last error, and warn', async () => {
    const items = range(3);
    const { a, runNow, warnings } = await start(charge(items, 1));
    items.push(3);
    refuseNotes('each=charge/ended/3');
    await expect(runNow()).rejects.toThrow('1 error');
    expect(await a.listSchedules()).toMatchObject([
      { pattern: '0 3 * * * UTC', lastError: { name: 'AggregateError' }, batch: { done: 2 } },
    ]);
    expect(warnings().slice(-1)).toEqual(like(/^LOCKD_SCHEDULE_UNRECORDED/));
  });

  test('do not pile up if only the retirement of the old note is refused', async () => {
    const { cluster, notes } = await start(sendAll(range(99), {}, 900));
    await cluster.advance('2s');
    refuseNotes('UTC",1]');
    await cluster.advance('8s');
    expect(await notes()).toHaveLength(2);
  });

  test('of a failed runNow() do not delay a close() that follows', async () => {
    const { cluster, job, deploy } = await start(charge([1], 1));
    refuseNotes();
    job.runNow().catch(ignore);
    await cluster.advance(10);
    expect(await deploy()).toBe(0);
  });

  test('do not delay close()', async () => {
    const { cluster, deploy } = await start(sendAll(range(9), {}, 1000));
    refuseNotes();
    await cluster.advance('2s');
    expect(await deploy({ drain: 0 })).toBe(900);
  });
});
