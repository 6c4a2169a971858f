/** `keyed.withLock` and `keyed.acquireAll`. */
import type { EachLock, KeyedHold, LockClient, Period } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { ignore } from '../each/each-fixture.ts';
import { PREFIX, setUp } from '../schedule/schedule-fixture.ts';

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: Error & { code?: string }) => error.code ?? error.message,
  );
const reserve = (locks: LockClient, lease: Period = '10m') => locks.keyed.acquire('seat:1', { lease, wait: 0 });
const reserveAll = (locks: LockClient, ...names: string[]) => locks.keyed.acquireAll(names, { lease: '10m', wait: 0 });

async function openShop(level?: number) {
  const scene = await setUp(level);
  const charges: EachLock[] = [];
  /** The hold takes the way of a web session. */
  const checkout = (locks: LockClient, hold: KeyedHold, then: (lock: EachLock) => unknown = ignore, ms = 500) =>
    codeOf(
      locks.keyed.withLock(JSON.parse(JSON.stringify(hold)), async (lock) => {
        charges.push(lock);
        await scene.cluster.sleep(ms);
        await then(lock);
      }),
    );
  return { ...scene, charges, checkout };
}

describe('keyed.withLock', () => {
  test('runs one of several checkouts, under the name of the hold, and releases that', async () => {
    const { cluster, a, b, charges, checkout } = await openShop();
    const hold = await reserve(a);
    const results = await cluster.advanceUntil(Promise.all([a, b, a].map((locks) => checkout(locks, hold))));
    expect(results.sort()).toEqual(['LOCKD_NOT_HELD', 'LOCKD_NOT_HELD', 'ok']);
    expect(charges.map(({ name, names, prefix }) => [name, names, prefix])).toEqual([['seat:1', ['seat:1'], PREFIX]]);
    expect(charges[0]?.token).toBeGreaterThan(hold.token);
    expect((await reserve(b)).token).toBeGreaterThan(charges[0]?.token as number);
  });

  test('calls no function for a wrong key, or for an expired hold whose seat is taken again', async () => {
    const { cluster, a, charges, checkout } = await openShop();
    const expired = await reserve(a, '1s');
    await cluster.advance('3s');
    const hold = await reserve(a);
    const results = Promise.all([checkout(a, expired), checkout(a, { ...hold, key: 'x'.repeat(20) })]);
    expect([await cluster.advanceUntil(results), charges]).toEqual([['LOCKD_NOT_HELD', 'LOCKD_NOT_HELD'], []]);
    expect(await codeOf(reserve(a))).toBe('LOCKD_BUSY');
  });

  test('keeps the hold if the function throws', async () => {
    const { cluster, a, b, checkout } = await openShop();
    const hold = await reserve(a);
    expect(await cluster.advanceUntil(checkout(a, hold, () => Promise.reject(new Error('declined'))))).toBe('declined');
    await cluster.advance('1m');
    expect([await codeOf(reserve(b)), await cluster.advanceUntil(checkout(b, hold))]).toEqual(['LOCKD_BUSY', 'ok']);
  });

  test('keeps a hold that was about to expire through a crash, for a retry with the same idempotency key', async () => {
    const { cluster, a, b, charges, checkout } = await openShop();
    const hold = await reserve(a, '1s');
    void checkout(a, hold, () => cluster.crash(a));
    await cluster.advance('600ms');
    expect(await cluster.advanceUntil(checkout(b, hold))).toBe('ok');
    await cluster.advanceUntil(checkout(b, await reserve(b)));
    const [crashed, retry, next] = charges;
    expect(retry?.idempotencyKey).toBe(crashed?.idempotencyKey);
    expect(retry?.token).toBeGreaterThan(crashed?.token as number);
    expect(next?.idempotencyKey).not.toBe(retry?.idempotencyKey);
  });

  test('renews the hold during a long payment and a failover', async () => {
    const { cluster, a, b, checkout } = await openShop();
    const paid = checkout(a, await reserve(a, '1s'), ({ signal }) => signal.throwIfAborted(), 40_000);
    await cluster.advance('10s');
    await cluster.killLeader();
    await cluster.advance('25s');
    expect([await codeOf(reserve(b)), await cluster.advanceUntil(paid)]).toEqual(['LOCKD_BUSY', 'ok']);
  });

  test('aborts the signal when the seat is taken away', async () => {
    const { cluster, a, charges, checkout } = await openShop();
    const paid = checkout(a, await reserve(a), ignore, 5000);
    await cluster.advance('1s');
    await cluster.loseLock(`${PREFIX}seat:1`);
    expect([await cluster.advanceUntil(paid), charges[0]?.signal.aborted]).toEqual(['LOCKD_LOST', true]);
  });

  test('starts no waiting checkout after one that has finished during an outage', async () => {
    const { cluster, connect, charges, checkout } = await openShop();
    const [a, b] = [await connect(), await connect()];
    const hold = await reserve(a);
    const first = checkout(a, hold, ignore, 1000);
    await cluster.advance(100);
    const second = codeOf(b.keyed.withLock(hold, { wait: Infinity }, (lock) => charges.push(lock)));
    await cluster.killLeader();
    await cluster.killLeader();
    await cluster.advance('1m');
    await cluster.restartNodes();
    await cluster.advanceUntil(first);
    expect([await cluster.advanceUntil(second), charges.length]).toEqual(['LOCKD_NOT_HELD', 1]);
  });

  test('refuses a release or an extend of the lock, which would not reach the hold', async () => {
    const { a } = await openShop();
    await a.keyed.withLock(await reserve(a), async (lock) => {
      await expect(lock.release()).rejects.toThrow('return to release the hold');
      await expect(lock.extend('1m')).rejects.toThrow('`keyed.extend`');
      expect(lock.held).toBe(true);
    });
  });

  test('is drained by close()', async () => {
    const { cluster, a, b, checkout } = await openShop();
    const hold = await reserve(a);
    const paid = checkout(a, hold);
    await cluster.advance(100);
    await cluster.advanceUntil(a.close({ drain: '3s' }));
    expect([await paid, await cluster.advanceUntil(checkout(b, hold))]).toEqual(['ok', 'LOCKD_NOT_HELD']);
  });

  test('refuses a name in place of a hold, and the hold of another prefix', async () => {
    const { a, connect } = await openShop();
    await expect(a.keyed.withLock('seat:1' as never, ignore)).rejects.toThrow('the result of `keyed.acquire`');
    const other = await connect({ prefix: 'other/' });
    await expect(other.keyed.withLock(await reserve(a), ignore)).rejects.toThrow('with the prefix "app/"');
  });
});

describe('keyed.acquireAll', () => {
  test('takes all names or none', async () => {
    const { a, b } = await openShop();
    const hold = await reserveAll(a, 'seat:2', 'seat:1');
    expect(await codeOf(reserveAll(b, 'seat:3', 'seat:2'))).toBe('LOCKD_BUSY');
    expect((await b.inspect('seat:3')).holderCount).toBe(0);
    expect(await b.keyed.extend(['seat:1', 'seat:2'], hold.key, '1m')).toMatchObject({ token: hold.token });
    expect(await b.keyed.release(hold.names, hold.key)).toBe(true);
    expect(await codeOf(reserveAll(b, 'seat:3', 'seat:2'))).toBe('ok');
  });

  test('is paid for once, with its names in any order, and never in part', async () => {
    const { cluster, a, b, charges, checkout } = await openShop();
    const hold = await reserveAll(a, 'seat:2', 'seat:1');
    expect(await cluster.advanceUntil(checkout(b, { ...hold, names: ['seat:1'] }))).toBe('LOCKD_NOT_HELD');
    const both = Promise.all([checkout(a, hold), checkout(b, { ...hold, names: ['seat:1', 'seat:2'] })]);
    expect((await cluster.advanceUntil(both)).sort()).toEqual(['LOCKD_NOT_HELD', 'ok']);
    expect(charges.map(({ names }) => names)).toEqual([['seat:1', 'seat:2']]);
  });
});

test.each([
  ['60s', '50s', '60s'],
  ['2m', '130s', '10s'],
] as const)(
  'a hold of %s that is extended after %s by %s shows at least its promised time',
  async (lease, after, more) => {
    const { cluster, a } = await openShop();
    const { key } = await reserve(a, lease);
    await cluster.advance(after);
    const { validMs } = await a.keyed.extend('seat:1', key, more);
    expect((await a.inspect('seat:1')).holders[0]?.restMs).toBeGreaterThanOrEqual(validMs);
  },
);
