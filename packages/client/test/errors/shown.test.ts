import { inspect } from 'node:util';
import { type HolderInfo, LockdError } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { connected, outcome, soon } from '../support/setup.ts';

/** A name with a lone surrogate and the escape character. */
const ODD = 'a\ud800b\ufdd0';

describe('names and metadata with lone surrogates', () => {
  test('lone surrogates in lock names and metadata are escaped on the wire', async () => {
    const { world, cluster, client } = await connected();
    void outcome(client.acquire(ODD, { metadata: { [ODD]: ODD, plain: 'text' } }));
    await world.settle();
    const [, , , , name, , , options] = cluster.sent('acquire')[0] ?? [];
    expect(name).toBe('a\ufdd0d800b\ufdd0fdd0');
    expect(options?.metadata).toEqual({ [name as string]: name, plain: 'text' });
  });

  test('inspect(), list() and busy errors return names and metadata with lone surrogates as they were written', async () => {
    const { world, client } = await connected();
    const metadata = { [ODD]: ODD, plain: 'text' };
    void outcome(client.acquire(ODD, { metadata }));
    await world.settle();
    const inspecting = outcome(client.inspect(ODD));
    const listing = outcome(client.list());
    const failing = outcome(client.acquire(ODD, { wait: 0 }));
    await world.settle();
    expect(inspecting.value).toMatchObject({ name: ODD, holders: [{ metadata }] });
    expect(listing.value).toMatchObject([{ name: ODD, holders: [{ metadata }] }]);
    expect(failing.error).toMatchObject({ code: 'LOCKD_BUSY', holder: { metadata } });
  });

  test('lock names with lone surrogates are unescaped in the `cycle` of a deadlock error', () => {
    const detail = { cycle: ['a\ufdd0d800', 'b'] };
    const error = new LockdError('LOCKD_DEADLOCK', 'x', { retryable: true, outcome: 'not-applied', detail });
    expect(error.cycle).toEqual(['a\ud800', 'b']);
  });

  test("an error does not copy a holder's metadata if nothing in it needs unescaping", () => {
    const holder: HolderInfo = { session: 1, handle: 1, token: 1, mode: 'exclusive', metadata: { host: 'höst' } };
    const error = new LockdError('LOCKD_BUSY', 'x', { retryable: true, outcome: 'not-applied', detail: { holder } });
    expect(error.holder?.metadata).toBe(holder.metadata);
  });
});

test("console.log() and JSON.stringify() show a lock's name, fencing token and state", async () => {
  const { world, client } = await connected();
  const lock = await soon(world, client.acquire('a'));
  expect(inspect(lock)).toBe(`{ name: 'a', token: ${lock.token}, state: 'held' }`);
  await soon(world, lock.release());
  expect(JSON.parse(JSON.stringify({ lock }))).toEqual({ lock: { name: 'a', token: lock.token, state: 'released' } });
  const both = await soon(world, client.acquireAll(['b', 'c']));
  expect(both.toJSON()).toMatchObject({ names: ['b', 'c'] });
  const permit = await soon(world, client.semaphore('s', { limit: 2 }).acquire());
  expect(permit.toJSON()).toMatchObject({ name: 's', slots: [1] });
});
