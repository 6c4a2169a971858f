import type { CloseOptions, EachOptions, LockClient, ScheduleOptions, Tick } from '@lockd/client';
import { createShutdown } from 'lockd/shutdown';
import type { TestCluster, TestConnectOptions } from 'lockd/testing';
import { expect, vi } from 'vitest';
import { DAILY, setUp } from '../schedule/schedule-fixture.ts';

export const range = (length: number) => Array.from({ length }, (_, index) => index);
export const id = (item: unknown) => item as number;
export const ignore = (): void => {};
export const like = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));

export interface Instance {
  locks: LockClient;
  isFirst: boolean;
  /** Has its effect at once, and then takes `ms` on the first instance. */
  send: (item: unknown, ms?: number) => Promise<void>;
  sleep: (ms: number) => Promise<void>;
}

interface Settings {
  pattern?: string;
  connect?: TestConnectOptions;
  schedule?: ScheduleOptions;
}

/** Schedules `body` on one instance, and advances to 0.1 s after its tick. */
export async function start(body: (tick: Tick, instance: Instance) => unknown, settings: Settings = {}) {
  const scene = await setUp();
  const { cluster } = scene;
  const sent: unknown[] = [];
  const startInstance = async (isFirst: boolean) => {
    const locks = await scene.connect({ sessionTtl: '2s', onReleaseError: undefined, ...settings.connect });
    const sleep = (ms: number) => cluster.sleep(isFirst ? ms : 1);
    const send = (item: unknown, ms = 200) => (sent.push(item), sleep(ms));
    const run = (tick: Tick) => body(tick, { locks, isFirst, send, sleep });
    return { locks, job: scene.schedule(locks, settings.pattern ?? DAILY, run, settings.schedule) };
  };
  const { locks, job } = await startInstance(true);
  await cluster.advance('2.1s');
  return {
    ...scene,
    locks,
    job,
    sent,
    startSecond: () => startInstance(false),
    runNow: () => cluster.advanceUntil(job.runNow()),
    batch: async () => (await scene.a.listSchedules())[0]?.batch,
    outcome: async () => (await scene.a.listSchedules())[0]?.latestRun?.outcome,
    /** Closes the first instance, and lets a second one take over. Resolves with the time that `close()` took. */
    deploy: async (options: CloseOptions = { drain: '3s' }) => {
      const fromMs = cluster.date.getTime();
      const ms = await cluster.advanceUntil(locks.close(options).then(() => cluster.date.getTime() - fromMs));
      await startInstance(false);
      await cluster.advance(500);
      return ms;
    },
  };
}

export const sendAll =
  (items: Iterable<unknown>, options: Partial<EachOptions<unknown>> = {}, ms?: number) =>
  ({ each }: Tick, { send }: Instance) =>
    each('send', items, { id, ...options }, (item) => send(item, ms));

/** Runs `createShutdown`, whose workers take `workersMs` to stop. Its pause in real time takes no virtual time. */
export async function shutDown(cluster: TestCluster, client: LockClient, workersMs: number) {
  const close = vi.spyOn(client, 'close');
  const stopWorkers = () => cluster.advance(workersMs);
  const closed = createShutdown({ client, servers: [], stopWorkers, requestDrain: '1h' })();
  await expect.poll(() => close).toHaveBeenCalled();
  await cluster.advanceUntil(closed);
}
