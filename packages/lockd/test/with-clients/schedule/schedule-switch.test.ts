/** A `cronJob` and a `schedule` share a name during the switch from one to the other. */
import type { LockClient } from '@lockd/client';
import { expect, test } from 'vitest';
import { setUp, untilAborted } from './schedule-fixture.ts';

const TICK = '2027-03-01T03:00:00.000Z';
const MONTHLY = '0 3 1 * *';
const DAY_MS = 86_400_000;
const nothing = (): void => {};

async function keptDays(client: LockClient, key = TICK): Promise<number> {
  const { completions = [] } = await client.inspect('job');
  return Math.round((completions.find((record) => record.key === key)?.restMs ?? 0) / DAY_MS);
}

test('a tick that a cronJob has finished after an interruption is not resumed when its `keep` has passed', async () => {
  const { cluster, a, b, connect, schedule, starts, errors, warnings } = await setUp();
  schedule(a, MONTHLY, untilAborted);
  await cluster.advance('3s');
  const standby = b.cronJob('job', { key: TICK, keep: '1s' }, nothing);
  await cluster.advanceUntil(a.close());
  expect(await cluster.advanceUntil(standby)).toMatchObject({ ran: true });
  await cluster.advance('4m');
  schedule(await connect(), MONTHLY);
  await cluster.advance('1s');
  expect([starts, errors, warnings(), await keptDays(b)]).toEqual([['01T03:00'], [], [], 366]);
});

test('a cronJob keeps its `keep` for a tick that no schedule has started', async () => {
  const { cluster, a, b, schedule } = await setUp();
  const job = schedule(a, MONTHLY);
  await cluster.advance('3s');
  await job.stop();
  const key = '2027-03-01T03:01:00.000Z';
  await b.cronJob('job', { key }, nothing);
  expect(await keptDays(b, key)).toBe(7);
});

test.each([
  ['0 3 * * MON', 140],
  [MONTHLY, 366],
])('an instance of %j that starts lengthens a record that its interrupted run would outlast', async (pattern, days) => {
  const { cluster, a, b, connect, schedule, starts } = await setUp();
  schedule(a, pattern, untilAborted);
  await cluster.advance('3s');
  await cluster.advanceUntil(a.close());
  await b.once('job', { key: TICK, keep: '7d' }, nothing);
  schedule(await connect(), pattern);
  await cluster.advance('1s');
  expect([starts, await keptDays(b)]).toEqual([['01T03:00'], days]);
});

test('an instance that stood by for a cronJob lengthens its record before the tick would look missed', async () => {
  const { cluster, a, b, schedule, starts, errors, jumpTo, notes } = await setUp();
  schedule(a, MONTHLY);
  await cluster.advance('1s');
  await cluster.advanceUntil(b.cronJob('job', { key: TICK }, () => cluster.sleep('3s')));
  await cluster.advance('1s');
  expect(await keptDays(b)).toBe(7);
  await jumpTo('04T03:00');
  expect([starts, errors, await keptDays(b)]).toEqual([[], [], 366]);
  expect(await notes()).toMatchObject([{ next: Date.parse('2027-04-01T03:00Z') }]);
});
