import { Session } from 'node:inspector/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { HeldLock, LockClient } from '@lockd/client';
import { describe, expect, onTestFinished, test } from 'vitest';
import { AS_IN_BROWSER } from '../../src/api/holding.ts';
import { connected, outcome } from '../support/setup.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

function heapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

/**
 * Returns a function that resolves with the number of SDK function calls, from V8 coverage, since it was last called.
 */
async function callCounter(): Promise<() => Promise<number>> {
  const session = new Session();
  session.connect();
  onTestFinished(() => session.disconnect());
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true });
  return async () => {
    const { result } = await session.post('Profiler.takePreciseCoverage');
    const functions = result.filter(({ url }) => url.includes('/client/src/')).flatMap((script) => script.functions);
    return functions.reduce((sum, { ranges }) => sum + (ranges[0]?.count ?? 0), 0);
  };
}

interface Shutdown {
  /** Starts the shutdown under test. Called once all jobs are running. */
  close(client: LockClient): unknown;
  /** Called by each job at its end. */
  atEnd?(client: LockClient): unknown;
  readonly areRecorded: boolean;
}

const SHUTDOWNS: Readonly<Record<string, Shutdown>> = {
  'a drain': { close: (client) => client.close({ drain: '20s' }), areRecorded: true },
  'close()': { close: (client) => client.close(), areRecorded: false },
  'a drain that every job starts': {
    close: () => {},
    atEnd: (client) => void client.close({ drain: '20s' }),
    areRecorded: true,
  },
};

/**
 * Runs `count` concurrent `once` jobs inside an election leader, each of which reads its signal, and then shuts down.
 * Returns the memory that they used.
 */
async function runJobs(count: number, isTracked: boolean, shutdown: Shutdown): Promise<number> {
  const { world, cluster, client } = await connected(isTracked ? {} : AS_IN_BROWSER);
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  let running = 0;
  const job = async ({ signal }: HeldLock): Promise<boolean> => {
    running++;
    await finished;
    shutdown.atEnd?.(client);
    return signal.aborted;
  };
  const before = heapBytes();
  const term = outcome(
    client.election('leader').run(async ({ signal }) => {
      await Promise.allSettled(
        Array.from({ length: count }, (_, id) => client.once(`job:${id}`, { key: 'k', keep: '1d' }, job)),
      );
      return signal.aborted;
    }),
  );
  await world.advance(100);
  const bytes = heapBytes() - before;
  expect(running).toBe(count);
  shutdown.close(client);
  finish();
  await world.advance(1000);
  expect([term.value, cluster.sessions.size]).toEqual([true, 0]);
  expect(cluster.table.counters().completions).toBe(shutdown.areRecorded ? count : 0);
  return bytes;
}

describe.each([true, false])('with async context: %s', (isTracked) => {
  test.each(Object.entries(SHUTDOWNS))(
    'running 10,000 concurrent once() jobs and shutting down (with %s) costs about ten times as much as for 1,000',
    async (_what, shutdown) => {
      const takeCalls = await callCounter();
      const cost = async (count: number): Promise<{ bytes: number; calls: number }> => ({
        bytes: await runJobs(count, isTracked, shutdown),
        calls: await takeCalls(),
      });
      // The first run also compiles code.
      await cost(100);
      const [few, many] = [await cost(1000), await cost(10_000)];
      expect(many.calls / few.calls).toBeLessThan(11);
      expect(many.bytes / few.bytes).toBeLessThan(15);
    },
    120_000,
  );
});
