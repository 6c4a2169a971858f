/** The end of a job. At level 4, its record also releases the lock. At level 3, a release follows. */
import type { OnceResult } from '@lockd/client';
import { TestCluster } from 'lockd/service';
import { describe, expect, onTestFinished, test } from 'vitest';

function valueOf<Value>(result: OnceResult<Value>): Value {
  if (!result.ran) throw new Error('the job has not run');
  return result.value;
}

describe.each([3, 4])('at level %i', (level) => {
  async function setUp() {
    const { cluster, internet, nodes, hostOf } = await TestCluster.open(level);
    onTestFinished(() => cluster.close());
    const errors: unknown[] = [];
    const options = { prefix: 'app/', onReleaseError: (error: unknown) => errors.push(error) };
    const [a, b] = [await cluster.connect(options), await cluster.connect(options)];
    const cutOff = (ms: number) => {
      const mends = nodes.map((node) => internet.cut(hostOf(a), node));
      void cluster.sleep(ms).then(() => mends.forEach((mend) => mend()));
    };
    const again = () => cluster.advanceUntil(b.once('job', { key: 'k', keep: '1d' }, () => 'twice'));
    return { cluster, a, b, errors, cutOff, again };
  }

  test('a finished job is recorded, and its lock is free and was never lost', async () => {
    const { cluster, a, b, errors, again } = await setUp();
    const lock = valueOf(await a.once('job', { key: 'k', keep: '1d' }, (held) => held));
    expect(await b.inspect('job')).toMatchObject({ holders: [], completionCount: 1 });
    expect(await again()).toEqual({ ran: false });
    await cluster.advance('1m');
    expect([lock.held, lock.signal.aborted, errors]).toEqual([false, false, []]);
  });

  test('a job is recorded once if the leader dies as it ends', async () => {
    const { cluster, a, b, again } = await setUp();
    const job = a.once('job', { key: 'k', keep: '1d' }, () => void cluster.killLeader());
    expect(await cluster.advanceUntil(job)).toMatchObject({ ran: true });
    expect(await again()).toEqual({ ran: false });
    expect((await b.inspect('job')).holders).toEqual([]);
  });

  test('a job that loses its lock before the record arrives rejects with the loss, and can run again', async () => {
    const { cluster, a, b, cutOff, again } = await setUp();
    const job = a.once('job', { key: 'k', keep: '1d' }, () => cutOff(2000)).catch((error) => error);
    await cluster.advance(100);
    await (await b.acquire('job', { steal: true })).release();
    expect(await cluster.advanceUntil(job)).toMatchObject({ code: 'LOCKD_LOST', retryable: false });
    expect(await again()).toEqual({ ran: true, value: 'twice' });
  });

  test('a job whose maxHold ends before the record arrives rejects, and frees its lock', async () => {
    const { cluster, a, cutOff, again } = await setUp();
    const job = a.once('job', { key: 'k', keep: '1d', maxHold: '1s' }, () => cutOff(4000)).catch((error) => error);
    expect(await cluster.advanceUntil(job)).toMatchObject({ code: 'LOCKD_LOST', retryable: false });
    expect(await again()).toEqual({ ran: true, value: 'twice' });
  });

  test('minHold outlasts the record', async () => {
    const { cluster, a, b } = await setUp();
    await a.once('job', { key: 'k', keep: '1d', minHold: '10s' }, () => {});
    await expect(b.acquire('job', { wait: 0 })).rejects.toMatchObject({ code: 'LOCKD_BUSY', because: 'minHold' });
    await cluster.advance('12s');
    expect(await b.tryLock('job')).toBeDefined();
  });

  test('a re-entrant acquire that outlives the job keeps the lock', async () => {
    const { a, b } = await setUp();
    const inner = valueOf(
      await a.once('job', { key: 'k', keep: '1d' }, (lock) => a.acquire('job', { reentrant: lock })),
    );
    expect([inner.held, (await b.tryLock('job')) !== undefined]).toEqual([true, false]);
    await inner.release();
    expect(await b.tryLock('job')).toBeDefined();
  });
});
