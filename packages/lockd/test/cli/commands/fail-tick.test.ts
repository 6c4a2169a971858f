import { LockdError } from '@lockd/client';
import { tickRecordType } from '@lockd/client/schedule-format';
import { expect, test, vi } from 'vitest';
import { failTick } from '../../../src/cli/commands/fail-tick.ts';
import { DAILY, never, setUp, untilAborted } from '../../with-clients/schedule/schedule-fixture.ts';

async function withOperator() {
  const fixture = await setUp();
  const { cluster } = fixture;
  const operator = await fixture.connect({ sessionTtl: '4s' });
  const fail = () => cluster.advanceUntil(failTick(operator, 'job', { breakMs: 2000, nowMs: cluster.date.getTime() }));
  return { ...fixture, operator, fail };
}

test('a failed tick is not resumed, its end outlasts its start, and the next tick runs', async () => {
  const { cluster, a, b, operator, schedule, starts, errors, jumpTo, fail } = await withOperator();
  for (const client of [a, b]) schedule(client, DAILY, untilAborted);
  await cluster.advance('3s');
  expect((await fail()).from).toHaveLength(1);
  const { completions = [], reservationCount } = await operator.inspect('job');
  const byExpiry = completions.toSorted((x, y) => y.restMs - x.restMs).flatMap(({ key }) => tickRecordType(key) ?? []);
  expect([byExpiry, reservationCount]).toEqual([['finished', 'failed', 'started'], 1]);
  expect(completions[1]?.restMs).toBeGreaterThan(completions[2]?.restMs as number);
  await cluster.advance('5s');
  expect(await operator.listSchedules()).toMatchObject([{ state: 'failed', latestRun: { outcome: 'failed' } }]);
  await jumpTo('02T03:00:00');
  expect([starts, errors]).toEqual([['01T03:00', '02T03:00'], []]);
});

test('an interrupted tick without a holder is ended', async () => {
  const { cluster, a, b, schedule, starts, states, fail } = await withOperator();
  schedule(a, DAILY, untilAborted);
  await cluster.advance('3s');
  await cluster.advanceUntil(a.close());
  expect((await fail()).from).toEqual([]);
  schedule(b, DAILY);
  await cluster.advance('5s');
  expect([starts, await states()]).toEqual([['01T03:00'], ['01T03:00 failed']]);
});

test('nothing is taken without an unfinished tick', async () => {
  const { a, fail } = await withOperator();
  await expect(fail()).rejects.toMatchObject({ exitCode: 1, message: expect.stringContaining('no schedule job') });
  const lock = await a.acquire('job');
  await expect(fail()).rejects.toThrow('leave out --fail-tick');
  expect(lock.held).toBe(true);
});

test.each([
  ['3s', 'shows its result', ['finished']],
  ['10s', 'a later tick, which will be resumed', ['started', 'finished']],
] as const)('a tick that ends during the %s before the steal keeps its result', async (delay, text, expected) => {
  const { cluster, a, operator, schedule, states, fail } = await withOperator();
  schedule(a, '*/10 * * * * *', () => cluster.sleep('3s'));
  await cluster.advance('3s');
  const stale = await operator.inspect('job');
  await cluster.advance(delay);
  vi.spyOn(operator, 'inspect').mockResolvedValueOnce(stale);
  const failing = fail();
  await expect(failing).rejects.toThrow(text);
  await expect(failing).rejects.toThrow('The lock was taken from any holder, and is free after a break of 2 s.');
  expect((await operator.inspect('job')).reservationCount).toBe(1);
  expect(await states()).toEqual(expected.map((state) => `01T03:00 ${state}`));
});

test('the end is not recorded after a refused failure, and repeating the command works', async () => {
  const { cluster, a, operator, schedule, states, fail } = await withOperator();
  schedule(a, DAILY, untilAborted);
  await cluster.advance('3s');
  const refusal = new LockdError('LOCKD_OVERLOADED', 'full', { retryable: true, outcome: 'not-applied' });
  vi.spyOn(operator, 'once').mockRejectedValueOnce(refusal);
  await expect(fail()).rejects.toMatchObject({ exitCode: 69, message: expect.stringContaining('not confirmed') });
  await fail();
  expect(await states()).toEqual(['01T03:00 failed']);
});

test('an error after the steal reports the break, and the reservation that it replaced', async () => {
  const { cluster, a, operator, schedule, fail } = await withOperator();
  schedule(a, DAILY, untilAborted);
  await cluster.advance('3s');
  await (await operator.acquire('job', { steal: true, minHold: '1h' })).release();
  const refusal = new LockdError('LOCKD_OVERLOADED', 'full', { retryable: true, outcome: 'not-applied' });
  vi.spyOn(operator, 'once').mockRejectedValueOnce(refusal);
  await expect(fail()).rejects.toThrow("a break of 2 s; this break replaces the lock's reservation");
});

test('an operator who is cut off between the two writes gets an error, and the tick stays failed', async () => {
  const { cluster, a, b, operator, schedule, starts, states, cutOff, fail } = await withOperator();
  for (const client of [a, b]) schedule(client, DAILY, never);
  await cluster.advance('3s');
  const once = operator.once.bind(operator);
  vi.spyOn(operator, 'once').mockImplementationOnce((...args) => once(...args).finally(() => cutOff(operator)));
  await expect(fail()).rejects.toThrow('not confirmed');
  await cluster.advance('8s');
  expect([starts, await states()]).toEqual([['01T03:00'], ['01T03:00 failed']]);
});
