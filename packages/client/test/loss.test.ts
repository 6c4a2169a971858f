import { getEventListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type HeldLock, type LockClient, LockLost } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import type { ScriptedCluster } from './support/scripted-cluster.ts';
import { connected, outcome, type Scene, soon } from './support/setup.ts';

/** Every call that runs a body under a lock of the name `a`. */
const CALLS: readonly [string, (client: LockClient, body: () => Promise<string>) => Promise<unknown>][] = [
  ['withLock', (client, body) => client.withLock('a', body)],
  ['withPermit', (client, body) => client.semaphore('a', { limit: 1 }).withPermit(body)],
  ['once', (client, body) => client.once('a', { key: 'monday' }, body)],
];

/** A body that is done when the test says so. */
function work(): { readonly body: () => Promise<string>; readonly finish: () => void } {
  let finish = (): void => {};
  const done = new Promise<string>((resolve) => {
    finish = () => resolve('done');
  });
  return { body: () => done, finish };
}

/** The steal is carried out, and the news of it never comes: only what is sent under the lock is refused. */
function stealSilently(cluster: ScriptedCluster, name = 'a'): void {
  const holder = cluster.holder(name) as { readonly handle: number };
  cluster.drop(cluster.session.id, holder.handle);
}

describe('a lock that ended while the body ran is a loss', () => {
  test.each(CALLS)('%s: also where only the release tells of it', async (_name, call) => {
    const { world, cluster, client } = await connected();
    const { body, finish } = work();
    const running = outcome(call(client, body));
    await world.settle();
    stealSilently(cluster);
    finish();
    await world.settle();
    expect(running.error).toBeInstanceOf(LockLost);
    expect(running.error).toMatchObject({ code: 'LOCKD_LOST', outcome: 'applied' });
  });

  test.each(CALLS)('%s: also where the news comes after the release was sent', async (_name, call) => {
    const { world, cluster, client } = await connected();
    const { body, finish } = work();
    const running = outcome(call(client, body));
    await world.settle();
    world.delayMs = 200;
    cluster.take('a', 'stolen');
    await world.advance(100);
    finish();
    await world.advance(1000);
    expect(running.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'stolen' });
  });

  test.each(CALLS)('%s: also where the host was suspended and neither clock shows it', async (_name, call) => {
    const { world, cluster, client } = await connected();
    const { body, finish } = work();
    const running = outcome(call(client, body));
    await world.settle();
    // The service has waited for the whole TTL; here no time has passed.
    cluster.endSession(cluster.session.id, false);
    finish();
    await world.advance(1000);
    expect(running.error).toMatchObject({ code: 'LOCKD_LOST' });
  });

  test('acquireAll and acquire: the release tells of it', async () => {
    const { world, cluster, client } = await connected();
    const acquired = [outcome(client.acquireAll(['a', 'b'])), outcome(client.acquire('c'))];
    await world.settle();
    stealSilently(cluster, 'b');
    stealSilently(cluster, 'c');
    const released = acquired.map(({ value }) => outcome((value as HeldLock).release()));
    await world.settle();
    for (const { error } of released) expect(error).toMatchObject({ code: 'LOCKD_LOST', outcome: 'not-applied' });
  });

  test('locks.request: it rejects as for a steal', async () => {
    const { world, cluster, client } = await connected();
    const { body, finish } = work();
    const running = outcome(client.locks.request('a', body));
    await world.settle();
    stealSilently(cluster, 'web-locks:a');
    finish();
    await world.settle();
    expect(running.error).toMatchObject({ name: 'AbortError', cause: { code: 'LOCKD_LOST' } });
  });

  test('election.run: the candidate stands again', async () => {
    const { world, cluster, client } = await connected();
    const { body, finish } = work();
    let terms = 0;
    const running = outcome(client.election('a').run(() => (++terms === 1 ? body() : 'second term')));
    await world.settle();
    stealSilently(cluster);
    finish();
    await world.advance(2000);
    expect(running.value).toBe('second term');
  });

  test('await using: the hook hears of it, once, unless its holder has been told', async () => {
    const reported: unknown[] = [];
    const { world, cluster, client } = await connected({ onReleaseError: (error) => reported.push(error) });
    const locks = ['a', 'b', 'c'].map((name) => outcome(client.acquire(name)));
    await world.settle();
    const [late, known, told] = locks.map(({ value }) => value as HeldLock) as [HeldLock, HeldLock, HeldLock];
    cluster.take('b', 'stolen');
    cluster.take('c', 'stolen');
    await world.settle();
    stealSilently(cluster);
    expect(() => told.assertHeld()).toThrow(LockLost);
    for (const lock of [late, known, told, known]) void outcome(lock[Symbol.asyncDispose]());
    await world.settle();
    expect(reported).toMatchObject([{ lockName: 'b' }, { lockName: 'a' }]);
  });

  test('an error of the body is passed on, and the hook hears of the loss', async () => {
    const reported: unknown[] = [];
    const { world, cluster, client } = await connected({ onReleaseError: (error) => reported.push(error) });
    const failure = new Error('card refused');
    const running = outcome(
      client.withLock('a', async () => {
        cluster.take('a', 'stolen');
        await world.settle();
        throw failure;
      }),
    );
    await world.settle();
    await world.settle();
    expect(running.error).toBe(failure);
    expect(reported).toMatchObject([{ code: 'LOCKD_LOST', reason: 'stolen' }]);
  });

  test('an aborted request of a library that names no cause is the loss', async () => {
    const { world, cluster, client } = await connected();
    const cancelled = Object.assign(new Error('canceled'), { name: 'CanceledError' });
    const running = outcome(
      client.withLock(
        'a',
        (lock) => new Promise((_, reject) => lock.signal.addEventListener('abort', () => reject(cancelled))),
      ),
    );
    await world.settle();
    cluster.take('a', 'stolen');
    await world.settle();
    expect(running.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'stolen' });
  });

  test('what is asked of a lock that the service does not know any more tells of the loss, and its signal aborts', async () => {
    const { world, cluster, client } = await connected();
    const acquired = outcome(client.acquire('a', { lease: '10s' }));
    await world.settle();
    const lock = acquired.value as HeldLock;
    const { signal } = lock;
    stealSilently(cluster);
    const extending = outcome(lock.extend('10s'));
    await world.settle();
    expect(extending.error).toMatchObject({ code: 'LOCKD_LOST', outcome: 'not-applied' });
    expect(signal.aborted).toBe(true);
  });
});

describe('work that was done under the lock counts as done', () => {
  async function finished(
    options: Parameters<LockClient['acquire']>[1],
    after: (scene: Scene) => Promise<void>,
  ): Promise<ReturnType<typeof outcome>> {
    const scene = await connected();
    const { world, client } = scene;
    const { body, finish } = work();
    const running = outcome(client.withLock('a', options, body));
    await world.settle();
    finish();
    await after(scene);
    return running;
  }

  const away = (cluster: ScriptedCluster): void => {
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
  };

  test('where nobody answers the release', async () => {
    const running = await finished({}, async ({ world, cluster }) => {
      away(cluster);
      await world.advance(6000);
    });
    expect(running).toEqual({ state: 'fulfilled', value: 'done' });
  });

  test('where its own lease runs out while the cluster is away', async () => {
    const running = await finished({ lease: '1s' }, async ({ world, cluster }) => {
      away(cluster);
      await world.advance(1500);
      stealSilently(cluster);
      for (const endpoint of cluster.endpoints) cluster.resume(endpoint);
      await world.advance(1000);
    });
    expect(running).toEqual({ state: 'fulfilled', value: 'done' });
  });

  test('where the session ends while the cluster is away', async () => {
    const scene = await connected({ sessionTtl: '2s' });
    const { world, cluster, client } = scene;
    const running = outcome(client.withLock('a', () => 'done'));
    await Promise.resolve();
    cluster.acknowledgesRenewals = false;
    cluster.intercept = (_connection, message) => message[0] === 'release';
    await world.advance(3000);
    expect(running).toEqual({ state: 'fulfilled', value: 'done' });
  });

  test('where the session ends with its connection, as the client has asked for', async () => {
    const { world, cluster, client } = await connected({ onDisconnect: 'release' });
    const running = outcome(client.withLock('a', () => 'done'));
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'release') return false;
      connection.break();
      return true;
    };
    await world.advance(1000);
    expect(running).toEqual({ state: 'fulfilled', value: 'done' });
  });
});

describe('an outcome is unknown only where nobody knows it', () => {
  test('a wait that passes in the queue has had no effect', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await world.advance(1000);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'not-applied' });
  });

  test('one whose turn comes in that moment may have held the lock, and gives it back', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await world.advance(900);
    world.delayMs = 200;
    free();
    await world.advance(1000);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'unknown' });
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('one that nobody answers any more is bounded all the same', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await world.settle();
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    await world.advance(2100);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'unknown' });
  });
});

describe('no call settles before overdue signals have aborted, whatever its arguments are', () => {
  async function publicObjects(): Promise<{ readonly scene: Scene; readonly lock: HeldLock; readonly all: object[] }> {
    const scene = await connected();
    const acquired = outcome(scene.client.acquire('a'));
    await scene.world.settle();
    const lock = acquired.value as HeldLock;
    const { client } = scene;
    return {
      scene,
      lock,
      all: [
        client,
        lock,
        client.semaphore('s', { limit: 1 }),
        client.latch('l', { count: 1 }),
        client.election('e'),
        client.locks,
        client.keyed,
      ],
    };
  }

  /** Names of the classes in `index.ts`, except errors. */
  async function publicClasses(): Promise<string[]> {
    const sources = new URL('../src/', import.meta.url);
    const index = readFileSync(new URL('index.ts', sources), 'utf8');
    const classes: string[] = [];
    for (const [, names = '', path = ''] of index.matchAll(/^export (?:type )?\{([^}]*)\} from '\.\/([^']*)'/gm)) {
      const module = (await import(new URL(path, sources).href)) as Readonly<Record<string, unknown>>;
      for (const name of names.split(',').map((each) => each.replace('type ', '').trim())) {
        const value = module[name];
        if (typeof value !== 'function' || !String(value).startsWith('class')) continue;
        if (!(value.prototype instanceof Error)) classes.push(name);
      }
    }
    return classes;
  }

  test('for every class that programs get objects of', async () => {
    const { all } = await publicObjects();
    expect(all.map((target) => target.constructor.name).toSorted()).toEqual((await publicClasses()).toSorted());
  });

  test('for every method there is', async () => {
    const { all } = await publicObjects();
    const called: string[] = [];
    for (const [index, target] of all.entries()) {
      for (const key of Reflect.ownKeys(Object.getPrototypeOf(target) as object)) {
        const { scene, lock, all: objects } = await publicObjects();
        const method = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(target), key)?.value as unknown;
        if (key === 'constructor' || typeof method !== 'function') continue;
        const { signal } = lock;
        scene.world.clock.freeze(20_000);
        expect(signal.aborted).toBe(false);
        try {
          void outcome(Promise.resolve(Reflect.apply(method, objects[index], [])));
        } catch {
          // What returns no promise may throw.
        }
        called.push(`${target.constructor.name}.${String(key)}`);
        expect([called.at(-1), signal.aborted]).toEqual([called.at(-1), true]);
      }
    }
    expect(called).toEqual(expect.arrayContaining(['LockClient.once', 'HeldLock.extend', 'WebLocks.request']));
  });
});

test('once refuses to run two bodies at a time', async () => {
  const { client } = await connected();
  const running = client.once('a', { key: 'monday', mode: 'shared' }, () => 'ran');
  await expect(running).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
});

test('the signal of a lost lock outlives its lock: in Node 24 what AbortSignal.any made of it would forget the loss', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  const { world, cluster, client } = await connected();
  // Nobody keeps the lock.
  const signalOf = async (): Promise<WeakRef<AbortSignal>> => {
    const acquired = outcome(client.acquire('a'));
    await world.settle();
    return new WeakRef((acquired.value as HeldLock).signal);
  };
  const source = await signalOf();
  collectGarbage();
  cluster.take('a', 'stolen');
  // The newest promise is still known to what has made it.
  void outcome(client.inspect('a'));
  await world.settle();
  for (let turn = 0; turn < 10; turn++) {
    await new Promise((resolve) => setImmediate(resolve));
    collectGarbage();
  }
  expect(source.deref()?.aborted).toBe(true);
});

test('the signal of a lost lock does not keep the data of its listeners', async () => {
  const { world, cluster, client } = await connected();
  const { signal } = await soon(world, client.acquire('a'));
  const heard: string[] = [];
  signal.addEventListener('abort', () => heard.push('listener'));
  signal.addEventListener('abort', () => heard.push('capture'), { capture: true });
  signal.onabort = () => heard.push('handler');
  cluster.take('a', 'stolen');
  await world.settle();
  expect(heard.toSorted()).toEqual(['capture', 'handler', 'listener']);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

test('the more signals have to abort, the earlier they begin: the last one is still in time', async () => {
  const { world, client } = await connected({ sessionTtl: '10s' });
  const acquired = Array.from({ length: 1000 }, (_, index) => outcome(client.acquire(`a${index}`)));
  await world.settle();
  const locks = acquired.map(({ value }) => value as HeldLock);
  const [first] = locks as [HeldLock, ...HeldLock[]];
  const quietMs = first.remaining;
  const signals = locks.map((lock) => lock.signal);
  expect(quietMs - first.remaining).toBeCloseTo(50);
  await world.settle();
  world.clock.freeze(quietMs - 49);
  expect([first.held, signals.every(({ aborted }) => aborted)]).toEqual([false, false]);
  expect(() => first.assertHeld()).toThrow(LockLost);
  expect(signals.every(({ aborted }) => aborted)).toBe(true);
  // Made for each of them, it would take more time than all the rest.
  expect((first.signal.reason as Error).stack).not.toMatch(/\n\s+at /);
});

test('work under a lock may pass its signals to any number of requests, and Node warns of no leak', async () => {
  const { world, client } = await connected();
  const { signal, wanted } = await soon(world, client.acquire('a'));
  const warnings: Error[] = [];
  const listener = (warning: Error): void => void warnings.push(warning);
  process.on('warning', listener);
  for (let request = 0; request < 50; request++)
    for (const each of [signal, wanted]) each.addEventListener('abort', () => undefined);
  await world.settle();
  process.off('warning', listener);
  expect(warnings).toEqual([]);
});
