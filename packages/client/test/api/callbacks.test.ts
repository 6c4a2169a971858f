import type { Election, HeldLock, LockClient, NameInfo, Semaphore } from '@lockd/client';
import { expect, test } from 'vitest';
import { connected, outcome, soon } from '../support/setup.ts';

/** Checks at compile time that SDK methods can be passed as callbacks, which receive extra arguments. Never called. */
export function asCallbacks(client: LockClient, lock: HeldLock, semaphore: Semaphore, election: Election): unknown[] {
  const onSignal = (listener: (signal: 'SIGTERM', value: number) => unknown): unknown => listener;
  const infos: Promise<NameInfo>[] = ['a', 'b'].map(client.inspect.bind(client));
  const given = Promise.resolve('given');
  return [
    infos,
    onSignal(client.close.bind(client)),
    given.then(client.status.bind(client)),
    given.then(election.leader.bind(election)),
    given.then(lock.release.bind(lock)),
    given.then(lock.upgrade.bind(lock)).then(lock.downgrade.bind(lock)),
    [5000].map(lock.extend.bind(lock)),
    [1, 2].map(semaphore.setLimit.bind(semaphore)),
  ];
}

test('calling an unbound SDK method throws an error that explains the missing `this`', async () => {
  const { world, client } = await connected();
  const lock = await soon(world, client.acquire('a'));
  const methodOf = (object: object, name: string): (() => void) => Reflect.get(object, name) as () => void;
  const unbound = /`\w+` was called without its object as `this`: pass `\(\) => lock\./;
  await expect(Promise.resolve().finally(methodOf(lock, 'release'))).rejects.toThrow(unbound);
  for (const name of ['close', 'semaphore', 'on'])
    expect(() => Reflect.apply(methodOf(client, name), process, [])).toThrow(unbound);
  expect(lock.held).toBe(true);
});

test('an SDK method that is passed as a callback, as to Array.map(), ignores extra arguments that are not options', async () => {
  const { world, cluster, client } = await connected();
  const acquired = outcome(client.acquire('a'));
  const infos = outcome(Promise.all(['a', 'b'].map(client.inspect.bind(client))));
  await world.settle();
  expect(infos.value).toMatchObject([{ name: 'a' }, { name: 'b' }]);
  const released = outcome(Promise.resolve('given').then((acquired.value as HeldLock).release.bind(acquired.value)));
  await world.settle();
  expect(released.state).toBe('fulfilled');
  const closing = outcome(Promise.resolve('SIGTERM').then(client.close.bind(client)));
  await world.settle();
  expect([closing.state, cluster.sessions.size]).toEqual(['fulfilled', 0]);
});
