/** Libraries such as ofetch, Octokit and execa throw their own error for an abort, with its reason as the cause. */
import { AsyncResource } from 'node:async_hooks';
import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { HeldLock, LockClient, Tick } from '@lockd/client';
import { StaleToken } from '@lockd/client/fencing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type Instance, id, start } from '../each/each-fixture.ts';
import { setUp } from '../schedule/schedule-fixture.ts';

const outside = AsyncResource.bind(<Value>(action: () => Value) => action());
const wrapped = (cause: unknown) => new Error('the request has failed', { cause });
/** As axios throws it. */
const canceled = () => Object.assign(new Error('canceled'), { name: 'CanceledError' });
const FORMS: Record<string, (reason: unknown) => unknown> = {
  'with the reason as its cause': wrapped,
  'with the reason as the cause of its cause': (reason) => wrapped(wrapped(reason)),
  'without the reason': canceled,
  'that wraps one without the reason': () => wrapped(canceled()),
};

async function request(signal: AbortSignal, wrap: (reason: unknown) => unknown = wrapped): Promise<never> {
  if (!signal.aborted) await once(signal, 'abort');
  throw wrap(signal.reason);
}

/**
 * Starts a candidate whose `onError` throws, and whose promise nobody handles. `lead` is its first term. Later terms last
 * until the abort.
 */
async function campaign(lead: (term: HeldLock, locks: LockClient, other: LockClient) => unknown) {
  const scene = await setUp();
  const { cluster, a, b } = scene;
  const unhandled: unknown[] = [];
  const listener = (error: unknown): void => void unhandled.push(error);
  process.on('unhandledRejection', listener);
  onTestFinished(() => void process.off('unhandledRejection', listener));
  let terms = 0;
  const onError = (error: unknown) => {
    throw error;
  };
  const running = a
    .election('poller')
    .run({ onError }, (term) => (++terms === 1 ? lead(term, a, b) : once(term.signal, 'abort')));
  await cluster.advance(100);
  const result = async () => {
    await cluster.advance('10s');
    await nextTurn();
    return { terms, isLeader: a.election('poller').isLeader, unhandled };
  };
  return { ...scene, running, result, codes: () => scene.warnings().map((warning) => warning.split(' ')[0]) };
}

const AGAIN = { terms: 2, isLeader: true, unhandled: [] };
const failedWith = (error: object) => ({ terms: 1, isLeader: false, unhandled: [expect.objectContaining(error)] });

describe.each(Object.entries(FORMS))('a leader that throws an abort error %s', (_, wrap) => {
  test('campaigns again after the loss of its term', async () => {
    const { cluster, result, codes } = await campaign((term) => request(term.signal, wrap));
    await cluster.loseLock('app/poller');
    expect(await result()).toEqual(AGAIN);
    expect(codes()).toEqual([]);
  });

  test('resolves at close()', async () => {
    const { cluster, a, running } = await campaign((term) => request(term.signal, wrap));
    await cluster.advanceUntil(a.close());
    await expect(running).resolves.toBeUndefined();
  });
});

describe('a leader', () => {
  test('fails loudly with the wrapped loss of another lock', async () => {
    const { cluster, result } = await campaign((_, locks) => locks.withLock('inner', (lock) => request(lock.signal)));
    await cluster.loseLock('app/inner');
    expect(await result()).toEqual(failedWith({ cause: expect.objectContaining({ lockName: 'inner' }) }));
  });

  test('fails loudly with an error of its own after the loss of its term', async () => {
    const { cluster, result } = await campaign((term) => request(term.signal, () => new Error('cannot stop')));
    await cluster.loseLock('app/poller');
    expect(await result()).toEqual(failedWith({ message: 'cannot stop' }));
  });

  test.each(['the loss of its term', 'close()'])('fails loudly with a wrapped timeout after %s', async (event) => {
    const timeout = Object.assign(new Error('aborted', { cause: new Error('too slow') }), { name: 'AbortError' });
    const { cluster, a, result } = await campaign((term) => request(term.signal, () => wrapped(timeout)));
    await (event === 'close()' ? cluster.advanceUntil(a.close()) : cluster.loseLock('app/poller'));
    expect(await result()).toEqual(failedWith({ cause: timeout }));
  });

  test.each([
    ['as it is', (error: unknown) => error],
    ['wrapped', wrapped],
  ])('fails loudly with the LOCKD_CLOSED of another client, %s', async (_, wrap) => {
    const { result } = await campaign(async (_term, _locks, other) => {
      await other.close();
      throw wrap(await other.acquire('x').catch((error: unknown) => error));
    });
    expect(await result()).toEqual(failedWith({ message: expect.stringMatching(/closed|failed/) }));
  });

  test('resolves with the wrapped LOCKD_CLOSED of its own client', async () => {
    const { cluster, a, running } = await campaign(async (term, locks) => {
      await once(term.signal, 'abort');
      throw wrapped(await outside(() => locks.acquire('x')).catch((error: unknown) => error));
    });
    await cluster.advanceUntil(a.close());
    await expect(running).resolves.toBeUndefined();
  });
});

describe('a leader that throws a StaleToken', () => {
  const own = ({ name, token }: HeldLock) => new StaleToken(name, token, token + 1);
  const stale = { code: 'LOCKD_STALE_TOKEN' };

  test.each([
    ['as it is', own],
    ['wrapped', (term: HeldLock) => wrapped(own(term))],
  ])('of its lost term, %s, campaigns again', async (_, errorOf) => {
    const { cluster, result } = await campaign((term) => request(term.signal, () => errorOf(term)));
    await cluster.loseLock('app/poller');
    expect(await result()).toEqual(AGAIN);
  });

  test('of its stolen term, before the notice has arrived, campaigns again', async () => {
    const fence = new EventTarget();
    const { cluster, a, b, lag, result } = await campaign(async (term) => {
      await once(fence, 'raised');
      expect(term.held).toBe(true);
      throw own(term);
    });
    lag(a, 300);
    await cluster.advanceUntil(b.withLock('poller', { steal: true }, () => fence.dispatchEvent(new Event('raised'))));
    expect(await result()).toEqual(AGAIN);
  });

  test('of a term that it still holds fails loudly', async () => {
    const { result } = await campaign((term) => Promise.reject(own(term)));
    expect(await result()).toEqual(failedWith(stale));
  });

  test.each([
    ['lock', (term: HeldLock) => new StaleToken('other', term.token, term.token + 1)],
    ['fencing token', (term: HeldLock) => new StaleToken(term.name, term.token - 1, term.token)],
  ])('of another %s fails loudly, also after the loss of its term', async (_, errorOf) => {
    const { cluster, result } = await campaign((term) => request(term.signal, () => errorOf(term)));
    await cluster.loseLock('app/poller');
    expect(await result()).toEqual(failedWith(stale));
  });

  test('of its term during close() fails loudly', async () => {
    const { cluster, a, result } = await campaign((term) => request(term.signal, () => own(term)));
    await cluster.advanceUntil(a.close());
    expect(await result()).toEqual(failedWith(stale));
  });
});

describe('a scheduled job at close()', () => {
  type Job = (tick: Tick, instance: Instance, wrap: (reason: unknown) => unknown) => unknown;
  const JOBS: Record<string, Job> = {
    'its function': (tick, _, wrap) => request(tick.signal, wrap),
    'an item': (tick, _, wrap) => tick.each('send', [1], { id }, (_item, lock) => request(lock.signal, wrap)),
    'its list': (tick, _, wrap) => {
      async function* list() {
        yield 1;
        await request(tick.signal, wrap);
      }
      return tick.each('send', list(), { id }, () => {});
    },
    'a job inside it': (_, { locks }, wrap) =>
      locks.once('inner', { key: 'k', keep: '1d' }, (lock) => request(lock.signal, wrap)),
    'a call that close() has refused': async (_, { locks, sleep }, wrap) => {
      await sleep(300);
      throw wrap(await outside(() => locks.acquire('x')).catch((error: unknown) => error));
    },
  };

  async function deploy(job: Job, wrap: (reason: unknown) => unknown) {
    const scene = await start((tick, instance) => (instance.isFirst ? job(tick, instance, wrap) : undefined));
    const before = scene.warnings().length;
    await scene.deploy({ drain: '1s' });
    const { starts, errors } = scene;
    return { starts, errors, outcome: await scene.outcome(), warnings: scene.warnings().slice(before) };
  }

  test.each(Object.entries(JOBS))('is handed over in the same way if %s throws a wrapped error', async (_, job) => {
    const plain = await deploy(job, (reason) => reason);
    expect(plain).toMatchObject({ starts: ['01T03:00', '01T03:00'], errors: [], outcome: 'succeeded' });
    expect(await deploy(job, wrapped)).toEqual(plain);
  });
});
