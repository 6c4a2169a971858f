/** An application of three processes that a rolling deploy replaces, in virtual time. */
import { once } from 'node:events';
import type { LockClient, LockdError, ScheduledJob } from '@lockd/client';
import type { TestCluster } from 'lockd/testing';
import { never } from '../schedule/schedule-fixture.ts';

const START_MS = 1000;

export class AppProcess {
  readonly locks: LockClient;
  readonly jobs: ScheduledJob[] = [];
  /** What the handler waits for before `close()`: requests, and stopped workers. */
  readonly pending: Promise<unknown>[] = [];
  state: 'new' | 'serving' | 'stopping' | 'exited' = 'new';
  readonly #app: Application;
  readonly #resets: (() => void)[] = [];

  constructor(app: Application, locks: LockClient) {
    this.#app = app;
    this.locks = locks;
  }

  /** Rejects when `signal` aborts. Never settles after the exit. */
  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    await Promise.race([this.#app.cluster.sleep(ms), signal ? once(signal, 'abort') : never()]);
    if (this.state === 'exited') await never();
    signal?.throwIfAborted();
  }

  /** An effect that is not idempotent, such as a charge, and the wait for its confirmation. */
  async effect(id: number, ms: number, signal?: AbortSignal): Promise<void> {
    if (this.state !== 'exited') this.#app.effects.push(id);
    await this.sleep(ms, signal);
  }

  readonly log = (error: unknown): void => {
    if (this.state !== 'exited') this.#app.errors.add((error as LockdError).code);
  };

  /** Resolves to whether the request has succeeded. */
  serve(handler: (process: AppProcess) => Promise<unknown>): Promise<boolean> {
    const response = new Promise<boolean>((resolve) => {
      this.#resets.push(() => resolve(false));
      handler(this).then(
        () => resolve(true),
        (error: unknown) => {
          this.log(error);
          resolve(false);
        },
      );
    });
    this.pending.push(response);
    return response;
  }

  /** The handler of the shutdown guide. */
  async terminate(): Promise<void> {
    this.state = 'stopping';
    for (const job of this.jobs) void job.stop();
    await Promise.race([Promise.all(this.pending), this.sleep(4000)]);
    await this.locks.close({ drain: '3s' });
    this.state = 'exited';
    for (const reset of this.#resets) reset();
  }
}

export class Application {
  readonly cluster: TestCluster;
  /** Every lock name starts with this, so that a warning shows its application. */
  readonly name: string;
  readonly effects: number[] = [];
  /** The effects whose job a tick has called. */
  readonly calledByTicks = new Set<number>();
  /** The codes of the errors that the application's own code has got. */
  readonly errors = new Set<string>();
  readonly #processes: AppProcess[] = [];
  #onStart: ((process: AppProcess) => unknown) | undefined;

  constructor(cluster: TestCluster, name: string) {
    this.cluster = cluster;
    this.name = name;
  }

  async connect(): Promise<void> {
    while (this.#processes.length < 6)
      this.#processes.push(new AppProcess(this, await this.cluster.connect({ prefix: 'shop/', sessionTtl: '6s' })));
    for (const process of this.#processes.slice(0, 3)) process.state = 'serving';
  }

  /** The oldest is first, and is the next to be replaced. */
  get serving(): [AppProcess, ...AppProcess[]] {
    return this.#processes.filter(({ state }) => state === 'serving') as [AppProcess];
  }

  /** Calls `start` in the running processes, and in each new one. */
  atStart(start: (process: AppProcess) => unknown): void {
    this.#onStart = start;
    for (const process of this.serving) start(process);
  }

  /** Sends a request until it succeeds. */
  async request(handler: (process: AppProcess) => Promise<unknown>): Promise<void> {
    while (!(await this.serving[0].serve(handler))) await this.cluster.sleep(500);
  }

  /** Resolves when no lock has been in use at two checks in a row, which are further apart than any retry. */
  async untilIdle(): Promise<void> {
    for (let idleChecks = 0; idleChecks < 2;) {
      await this.cluster.sleep(700);
      const isBusy = (await this.serving[0].locks.list()).some(({ name }) => name.includes(this.name));
      idleChecks = isBusy ? 0 : idleChecks + 1;
    }
  }

  async deploy(): Promise<void> {
    for (const successor of this.#processes.slice(3)) {
      await this.serving[0].terminate();
      await this.cluster.sleep(START_MS);
      successor.state = 'serving';
      this.#onStart?.(successor);
    }
  }
}
