import type { LockClient } from '@lockd/client';
import { expect, test } from 'vitest';
import { connected, connecting, outcome, type Scene } from '../support/setup.ts';
import { fixedRandom } from '../support/world.ts';

const PREFIX = 'staging:';

async function twoClients(): Promise<Scene & { readonly other: LockClient }> {
  const scene = await connected({ prefix: PREFIX });
  return { ...scene, other: await connecting(scene.world, scene.cluster, { random: fixedRandom(2) }) };
}

test('the same name is a different lock for clients with and without the `prefix` option', async () => {
  const { world, client, other } = await twoClients();
  const all = Promise.all([client.acquire('a'), other.acquire('a'), client.acquireAll(['b', 'c'])]);
  await world.settle();
  const [own, , several] = await all;
  expect([own.name, own.names, several.names]).toEqual(['a', ['a'], ['b', 'c']]);
  expect(own.toJSON()).toMatchObject({ name: 'a', prefix: PREFIX });
  const trying = other.tryLock(`${PREFIX}a`);
  await world.settle();
  expect(await trying).toBeUndefined();
});

test('a client with the `prefix` option adds it to the lock names of every call, and removes it from results', async () => {
  const { world, client, other } = await twoClients();
  const names = async (of: LockClient, prefix?: string): Promise<string[]> => {
    const listing = of.list(prefix);
    await world.settle();
    return (await listing).map(({ name }) => name);
  };
  void client.semaphore('permits', { limit: 2 }).acquire();
  void client.election('leader').run(() => new Promise(() => {}));
  void client.once('job', { key: '1', keep: '1d' }, () => new Promise(() => {}));
  void client.locks.request('tab', () => new Promise(() => {}));
  void other.acquire('foreign');
  await world.settle();
  const own = ['job', 'leader', 'permits', 'web-locks:tab'];
  expect(await names(client)).toEqual(own);
  expect(await names(client, 'p')).toEqual(['permits']);
  expect(await names(other)).toEqual(['foreign', ...own.map((name) => `${PREFIX}${name}`)]);
  const asking = Promise.all([client.inspect('job'), client.election('leader').leader(), client.locks.query()]);
  await world.settle();
  expect(await asking).toMatchObject([{ name: 'job', holderCount: 1 }, {}, { held: [{ name: 'tab' }] }]);
});

test("error messages show lock names as the application wrote them, unescaped and without the client's `prefix`", async () => {
  const { world, client } = await twoClients();
  for (const name of ['a', '\ud800']) {
    void client.acquire(name);
    const busy = outcome(client.acquireAll(['b', name], { wait: 0 }));
    await world.settle();
    expect(busy.error).toMatchObject({
      code: 'LOCKD_BUSY',
      message: `${JSON.stringify(name)} is taken: held by this client itself`,
    });
  }
});

test("the client's `prefix` counts toward the length limit of a name, and an empty name is still rejected", async () => {
  const { client } = await connected({ prefix: PREFIX });
  await expect(client.acquire('x'.repeat(510))).rejects.toThrow(/512 bytes/);
  await expect(client.acquire('')).rejects.toThrow(/empty/);
});
