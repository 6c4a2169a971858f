import { expect, test, vi } from 'vitest';
import { type Evaluate, OldRedis } from '../../src/redis/old-redis.ts';

const KEYS = { keys: ['a'], database: 2 };

function answering(reply: unknown) {
  const time = { ageMs: 0 };
  const evaluate = vi.fn<Evaluate>(async () => reply);
  const port = { stopwatch: () => () => time.ageMs, within: (_ms: number, work: unknown) => work };
  return {
    time,
    sent: () => evaluate.mock.calls.map(([, , args]) => args),
    old: new OldRedis(evaluate, port as never),
  };
}

test('an extend or release in Redis is valid only until the end of the lease, and is not sent after it', async () => {
  const { old, sent, time } = answering(5000);
  const lease = await old.acquire(KEYS, 'v', 300, () => {});
  time.ageMs = 100;
  expect(lease?.restMs).toBe(200);
  await old.extend(KEYS, 'v', 700, lease, 1000);
  await old.release(KEYS, 'v', lease);
  time.ageMs = 300;
  expect(await old.release(KEYS, 'v', lease)).toBe(0);
  expect(sent()).toEqual([
    ['2', 'v', '300'],
    ['2', 'v', '700', '5300'],
    ['2', 'v', '5300'],
  ]);
});

test.each([
  ['Redis does not tell its time', 1, 300],
  ['the lock does not expire', 5000, null],
])('a lease has no end on the clock of Redis if %s', async (_, reply, durationMs) => {
  const lease = await answering(reply).old.acquire(KEYS, 'v', durationMs, () => {});
  expect([lease?.end, lease?.restMs]).toEqual([undefined, durationMs ?? Number.POSITIVE_INFINITY]);
});

test.each([
  [-2, undefined],
  [-1, Number.POSITIVE_INFINITY],
  [0, 0],
])('the reply %i to PTTL means %s', async (reply, restMs) => {
  expect(await answering(reply).old.ttl('a')).toBe(restMs);
});
