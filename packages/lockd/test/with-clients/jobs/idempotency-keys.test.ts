import type { EachLock } from '@lockd/client';
import { expect, test } from 'vitest';
import { DAILY, setUp } from '../schedule/schedule-fixture.ts';

const OPTIONS = { key: '2027-01', keep: '62d' } as const;
const keyOf = ({ idempotencyKey }: EachLock): string => idempotencyKey;

test.each(['once', 'cronJob'] as const)('a %s that is repeated after a crash gets the same key', async (call) => {
  const { cluster, a, b } = await setUp();
  const keys: string[] = [];
  void a[call]('fee', OPTIONS, (lock) => (keys.push(keyOf(lock)), cluster.crash(a)));
  await cluster.advanceUntil(b[call]('fee', OPTIONS, (lock) => keys.push(keyOf(lock))));
  expect(keys).toEqual([expect.stringMatching(/^[\da-f-]{36}$/), keys[0]]);
});

test('the key is derived as for an item, from the prefix, the name and `key`', async () => {
  const { connect } = await setUp();
  const shop = await connect({ prefix: 'shop/' });
  expect(await shop.once('invoices/each/send/7', OPTIONS, keyOf)).toEqual({
    ran: true,
    value: 'd16bf5f0-9a5b-447d-a9bb-7e1deedbd85f',
  });
});

test('the key survives a spread into the options of a provider', async () => {
  const { a } = await setUp();
  // oxlint-disable-next-line typescript/no-misused-spread -- programs do this
  const result = await a.once('fee', OPTIONS, (lock) => ({ ...lock }));
  expect(result).toEqual({ ran: true, value: { idempotencyKey: expect.any(String) } });
});

test('a job that re-enters a lock has a key of its own', async () => {
  const { a } = await setUp();
  const keys = await a.withLock('fee', async (lock) => [
    await a.once('fee', { ...OPTIONS, reentrant: lock }, keyOf),
    await a.once('fee', { ...OPTIONS, key: '2027-02', reentrant: lock }, keyOf),
  ]);
  expect(new Set(keys.map((result) => result.ran && result.value.length === 36 && result.value)).size).toBe(2);
});

test('a tick has no key, because one key for a whole batch would charge only its first customer', async () => {
  const { a, schedule } = await setUp();
  expect(await schedule(a, DAILY, (tick) => 'idempotencyKey' in tick).runNow()).toBe(false);
});
