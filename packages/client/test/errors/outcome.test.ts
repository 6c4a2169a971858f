import { type HeldLock, LockdError, LockLost } from '@lockd/client';
import type { ClientMessage } from '@lockd/client/protocol';
import { describe, expect, test, vi } from 'vitest';
import { isExpected, markExpected } from '../../src/errors/deferred.ts';
import { uncertain } from '../../src/errors/outcome.ts';
import { connected, outcome, type Scene, soon } from '../support/setup.ts';

const KEY = 'a key of 16 characters';

/** Loses what the nodes send during `action`, and then breaks the connection. */
async function unnoticed({ cluster }: Scene, action: () => unknown): Promise<void> {
  cluster.loses = () => true;
  await action();
  cluster.loses = undefined;
  cluster.breakConnections();
}

function refuseFinally({ cluster }: Scene, isRefused: (message: ClientMessage) => boolean): void {
  cluster.intercept = (connection, message) => {
    if (!isRefused(message)) return false;
    cluster.refuse(connection, message, 'LOCKD_LIMIT', false);
    return true;
  };
}

describe('an acquire', () => {
  test('has the outcome `unknown` if it reconnects after its wait, and has missed a whole grant (guarantee 4)', async () => {
    const scene = await connected();
    const { world, cluster, client } = scene;
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await world.advance(900);
    await unnoticed(scene, () => {
      free();
      cluster.take('a', 'stolen');
      return world.advance(150);
    });
    await world.advance(500);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'unknown' });
  });

  test('has the outcome `unknown` if its node skips a grant with a snapshot, and then answers the cancel', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await world.advance(900);
    cluster.loses = ([type]) => type === 'granted' || type === 'ended';
    free();
    cluster.take('a', 'stolen');
    cluster.intercept = (connection, [type]) => {
      if (type === 'cancel') connection.push(['reattach', client.session]);
      return false;
    };
    await world.advance(200);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'unknown' });
  });

  test('has the outcome `not-applied` if it was still queued after a reconnect', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await world.advance(300);
    cluster.breakConnections();
    cluster.loses = ([type]) => type === 'ended';
    await world.advance(800);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'not-applied' });
  });

  test('has the outcome `unknown` if it fails as a self-deadlock while it can still be granted', async () => {
    const { world, cluster, client } = await connected({ deadlockAfter: 200 });
    let error: unknown;
    outcome(client.withLock('a', () => client.acquire('a').catch((thrown: unknown) => (error = thrown))));
    await world.advance(100);
    cluster.isMute = true;
    cluster.take('a', 'forced');
    await world.advance(150);
    expect(cluster.grants).toHaveLength(2);
    expect(error).toMatchObject({ code: 'LOCKD_SELF_DEADLOCK', outcome: 'unknown', lockName: 'a' });
  });

  test('has the outcome `unknown` if the confirmation of its grant is refused', async () => {
    const scene = await connected();
    const free = scene.cluster.occupy('a');
    const acquiring = outcome(scene.client.acquire('a', { lease: '5s' }));
    await scene.world.settle();
    refuseFinally(scene, ([type]) => type === 'extend');
    free();
    await scene.world.settle();
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_LIMIT', outcome: 'unknown' });
  });

  test('keeps the outcome `unknown` of an attempt in an earlier session', async () => {
    const { world, cluster, client } = await connected();
    cluster.loses = ([type]) => type === 'granted';
    const acquiring = outcome(client.acquire('a', { wait: 0, timeout: '1m' }));
    await world.settle();
    cluster.occupy('a');
    cluster.endSession(client.session, true);
    await world.advance(100);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_BUSY', outcome: 'unknown' });
  });

  test('rejects with the very reason of its signal, even if that is the error of another call', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const reason = new LockdError('LOCKD_BUSY', 'of another call', { retryable: true, outcome: 'not-applied' });
    const controller = new AbortController();
    const { signal } = controller;
    const calls = [
      outcome(client.acquire('a', { signal })),
      outcome(client.keyed.acquire('a', { lease: '1s', signal })),
    ];
    await world.settle();
    controller.abort(reason);
    await world.settle();
    for (const { error } of calls) expect(error).toBe(reason);
  });
});

describe.each<[string, (lock: HeldLock) => Promise<void>]>([
  ['extend', (lock) => lock.extend('1m')],
  ['upgrade', (lock) => lock.upgrade()],
  ['downgrade', (lock) => lock.downgrade()],
])('%s of a lock that is lost before the response', (_name, change) => {
  async function holding(): Promise<Scene & { readonly lock: HeldLock }> {
    const scene = await connected();
    return { ...scene, lock: await soon(scene.world, scene.client.acquire('a', { mode: 'shared', lease: '1s' })) };
  }

  test('has the outcome `applied` if the cluster acknowledges it', async () => {
    const { world, lock } = await holding();
    await world.advance(700);
    world.delayMs = 150;
    const changing = outcome(change(lock));
    await world.advance(400);
    expect(changing.error).toMatchObject({ code: 'LOCKD_LOST', outcome: 'applied' });
  });

  test('has the outcome `unknown` if the session ends, and a later call has `not-applied`', async () => {
    const { world, cluster, lock } = await holding();
    cluster.isMute = true;
    const changing = outcome(change(lock));
    await world.settle();
    cluster.endSession(lock.session, true);
    await world.settle();
    expect(changing.error).toMatchObject({ code: 'LOCKD_LOST', outcome: 'unknown' });
    await expect(change(lock)).rejects.toMatchObject({ code: 'LOCKD_LOST', outcome: 'not-applied' });
  });
});

describe('a call that is sent again', () => {
  test('has the outcome `unknown` if its keyed lock was granted, and has ended since', async () => {
    const scene = await connected();
    const { world, client } = scene;
    const acquiring = outcome(client.keyed.acquire('a', { key: KEY, lease: '250ms' }));
    await unnoticed(scene, async () => {
      await world.settle();
      outcome(client.keyed.release('a', KEY));
      await world.settle();
    });
    await world.advance(500);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_NOT_HELD', outcome: 'unknown' });
  });

  test('has the outcome `not-applied` if a long keyed wait has only been continued', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.keyed.acquire('a', { lease: '1s', wait: '3m' }));
    await world.advance(181_000);
    expect(cluster.sent('keyed-acquire').length).toBeGreaterThan(2);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'not-applied' });
  });

  test('has the outcome `unknown` if only its next session refuses it', async () => {
    const scene = await connected();
    const { world, cluster, client } = scene;
    cluster.loses = ([type]) => type === 'ok';
    const counting = outcome(client.latch('a', { count: 2 }).countDown('first'));
    await world.settle();
    refuseFinally(scene, ([type]) => type === 'count-down');
    cluster.endSession(client.session, true);
    await world.advance(100);
    expect(cluster.table.latchKeys('a')?.has('first')).toBe(true);
    expect(counting.error).toMatchObject({ code: 'LOCKD_LIMIT', outcome: 'unknown' });
  });
});

describe('a call of several steps has the outcome `unknown`', () => {
  test('if `once` has missed a whole grant, and its next wait times out', async () => {
    const scene = await connected();
    const { world, cluster, client } = scene;
    const free = cluster.occupy('a');
    const running = outcome(client.once('a', { key: 'order-1', keep: '1d', wait: '2s' }, () => {}));
    await world.settle();
    // This operation acknowledges the acquire's response, so that the cluster will not remember how it ends.
    await soon(world, client.acquire('b'));
    cluster.occupy('a');
    await unnoticed(scene, () => {
      free();
      cluster.take('a', 'stolen');
    });
    await world.advance(2500);
    expect(running.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'unknown' });
  });

  test.each<[string, (scene: Scene, body: () => void) => Promise<unknown>]>([
    ['once', ({ client }, body) => client.once('a', { key: 'order-1', keep: '1d' }, body)],
    ['runNow', ({ client }, body) => client.schedule('a', '@yearly', { timeZone: 'UTC' }, body).runNow()],
  ])('if the function of `%s` has run, and its record is refused', async (_name, call) => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const scene = await connected();
    const running = outcome(call(scene, () => refuseFinally(scene, ([type]) => type === 'complete')));
    await scene.world.advance(100);
    expect(running.error).toMatchObject({ code: 'LOCKD_LIMIT', outcome: 'unknown' });
  });

  test('if the function of `once` has run, and has released the lock itself', async () => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const { world, client } = await connected();
    const running = outcome(client.once('a', { key: 'order-1', keep: '1d' }, (lock) => lock.release()));
    await world.advance(100);
    expect(running.error).toMatchObject({ code: 'LOCKD_NOT_HELD', outcome: 'unknown' });
  });

  test('if `each` has run an item, and the lock of the next is refused', async () => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const scene = await connected();
    const job = scene.client.schedule('a', '@yearly', { timeZone: 'UTC' }, (tick) =>
      tick.each('send', [1, 2], { id: (row) => row }, () => refuseFinally(scene, ([type]) => type === 'acquire')),
    );
    const running = outcome(job.runNow());
    await scene.world.advance(100);
    expect(running.error).toMatchObject({ code: 'LOCKD_LIMIT', outcome: 'unknown' });
  });

  test('if a candidate has led, and its next acquire is refused', async () => {
    const scene = await connected();
    const lead = ({ signal }: HeldLock) => new Promise((resolve) => signal.addEventListener('abort', resolve));
    const running = outcome(scene.client.election('a').run(lead));
    await scene.world.settle();
    refuseFinally(scene, ([type]) => type === 'acquire');
    scene.cluster.take('a', 'stolen');
    await scene.world.advance(2000);
    expect(running.error).toMatchObject({ code: 'LOCKD_LIMIT', outcome: 'unknown' });
  });

  test("if `close()` cancels a leader's job whose grant is in flight", async () => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const { world, cluster, client } = await connected();
    let error: unknown;
    outcome(
      client.election('leader').run(async ({ signal }) => {
        signal.throwIfAborted();
        cluster.loses = ([type]) => type === 'granted';
        error = await client.once('a', { key: 'order-1', keep: '1d' }, () => {}).catch((thrown: unknown) => thrown);
      }),
    );
    await world.settle();
    expect(cluster.holder('a')).toBeDefined();
    outcome(client.close({ drain: '1s' }));
    await world.advance(2000);
    expect(error).toMatchObject({ code: 'LOCKD_CLOSED', outcome: 'unknown' });
  });
});

test('an error whose outcome is corrected keeps everything else, and the original is unchanged', () => {
  const loss = markExpected(new LockLost('stolen', 'a\n', 7, 'not-applied'));
  const copy = uncertain(loss);
  expect(copy).toEqual(new LockLost('stolen', 'a\n', 7, 'unknown'));
  expect([copy instanceof LockLost, isExpected(copy), copy.stack]).toEqual([true, true, loss.stack]);
  expect(loss.outcome).toBe('not-applied');
  const caused = new LockdError('LOCKD_WAIT_TIMEOUT', 'late', { retryable: true, outcome: 'not-applied', cause: loss });
  expect(uncertain(caused).cause).toBe(loss);
});
