import type { ClientCore } from '../core/client-core.ts';
import { invalid, LockdError } from '../errors/errors.ts';
import { type Duration, LIMITS, type NameInfo, type NodeStatus } from '../protocol/index.ts';
import type { ClientEvents } from '../session/events.ts';
import { Acquiring } from './acquiring.ts';
import { boundedCall, type CallOptions, repeatableCall } from './bounded-call.ts';
import { checkDuration, checkIsObject, checkName } from './checks.ts';
import { CriticalSections } from './critical-sections.ts';
import { type CronJobOptions, rememberedFor, warnOfKey } from './cron-job.ts';
import { Election } from './election.ts';
import { withinWait } from './endless-wait.ts';
import { HeldLock, type LockBody } from './held-lock.ts';
import type { HoldingContext } from './holding.ts';
import { checkOptions } from './known-options.ts';
import { Latch } from './latch.ts';
import { Names } from './names.ts';
import { type AcquireLockOptions, type OnceOptions } from './options.ts';
import { lossesFirst } from './public-calls.ts';
import { LOCK, TRY, type TryResult } from './results.ts';
import { checkLimit, Semaphore } from './semaphore.ts';
import { type CloseOptions, Shutdown } from './shutdown.ts';
import { WebLocks } from './web-locks.ts';

export type OnceResult<Value> = { readonly ran: true; readonly value: Value } | { readonly ran: false };

const DEFAULT_KEEP_MS = 24 * 3600 * 1000;

function checkKeep(keep: Duration | undefined): number {
  return keep === undefined ? DEFAULT_KEEP_MS : checkDuration(keep, '`keep`', 1, LIMITS.maxKeepMs);
}

export interface LockClientSettings {
  readonly releaseTimeoutMs: number;
  readonly deadlockAfterMs: number;
}

/**
 * A connection to a lockd cluster with one session, on which everything it holds hangs. Made by `connect`. Finds the leader,
 * survives its death, renews in the background, and repeats what got no answer without applying it twice.
 */
export class LockClient implements AsyncDisposable {
  /** The Web Locks API, for what is written for `navigator.locks`. */
  readonly locks: WebLocks;

  readonly #core: ClientCore;
  readonly #names: Names;
  readonly #sections: CriticalSections;
  readonly #shutdown: Shutdown;
  readonly #acquiring: Acquiring;

  static {
    lossesFirst(LockClient, (client) => client.#core.timers);
  }

  /** @internal */
  constructor(core: ClientCore, holding: HoldingContext, settings: LockClientSettings) {
    this.#core = core;
    this.#names = new Names(core.prefix);
    this.#sections = new CriticalSections(holding, core.releaseTimeout);
    core.onSignalRead = (hold) => this.#sections.addSignalToJobs(hold);
    this.#shutdown = new Shutdown(core, this.#sections, settings.releaseTimeoutMs);
    this.#acquiring = new Acquiring({
      core,
      names: this.#names,
      holding,
      sections: this.#sections,
      shutdown: this.#shutdown,
      deadlockAfterMs: settings.deadlockAfterMs,
    });
    this.locks = new WebLocks({
      timers: core.timers,
      acquire: (name, options, onWaiting) =>
        this.#acquiring.acquire(LOCK, name, options, undefined, onWaiting) as Promise<HeldLock>,
      tryAcquire: (name, options) => this.tryAcquire(name, options),
      list: (prefix, options) => this.list(prefix, options),
      inspect: (name) => this.inspect(name),
      execute: (lock, callback) => this.#sections.execute(lock, callback, false),
      pause: (ms) => core.pause(ms),
    });
  }

  /** The session's id: what `inspect` shows as holder. Changes after a loss. */
  get session(): number {
    return this.#core.session.id;
  }

  /**
   * Waits for its turn, first come, first served. Rejects with LOCKD_WAIT_TIMEOUT after `wait`, with the signal's reason when
   * cancelled, LOCKD_DEADLOCK, LOCKD_SELF_DEADLOCK, LOCKD_KIND_MISMATCH, LOCKD_LIMIT, LOCKD_SESSION_EXPIRED (try again) or LOCKD_CLOSED.
   * A cancelled wait never ends up holding the lock.
   */
  acquire(name: string, options?: AcquireLockOptions): Promise<HeldLock> {
    return this.#acquiring.acquire(LOCK, name, options, undefined) as Promise<HeldLock>;
  }

  /** Tries once, or for `wait`; a busy name is a result, not an error. Other failures reject as those of `acquire`. */
  tryAcquire(name: string, options?: AcquireLockOptions): Promise<TryResult> {
    return this.#acquiring.acquire(TRY, name, options, undefined) as Promise<TryResult>;
  }

  /**
   * The lock, or undefined if the name is busy, for `await using lock = await client.tryLock(name)`. Tries once, or for `wait`. Other
   * failures reject as those of `acquire`, and so does an option that does not exist.
   */
  async tryLock(name: string, options?: AcquireLockOptions): Promise<HeldLock | undefined> {
    checkOptions('acquire', options, true);
    const result = await this.tryAcquire(name, options);
    return result.ok ? result.lock : undefined;
  }

  /**
   * Runs `body` while holding the lock and settles as it did, after the release. If the lock ended while `body` ran it rejects with the
   * `LockLost`, unless `body` has thrown an error of its own. A release that only came late goes to `onReleaseError`.
   */
  withLock<Value>(name: string, body: LockBody<Value>): Promise<Value>;
  withLock<Value>(name: string, options: AcquireLockOptions | undefined, body: LockBody<Value>): Promise<Value>;
  async withLock<Value>(
    name: string,
    ...rest: readonly [LockBody<Value>] | readonly [AcquireLockOptions | undefined, LockBody<Value>]
  ): Promise<Value> {
    const [options, body] = rest.length === 1 ? [undefined, rest[0]] : rest;
    if (typeof body !== 'function') throw invalid('withLock(name, options?, body) needs a function to run');
    return this.#sections.run(await this.acquire(name, options), body);
  }

  /** Acquires all of the names at once, under one token, and holds none while it waits: alone it cannot deadlock. */
  acquireAll(names: readonly string[], options?: AcquireLockOptions): Promise<HeldLock> {
    return this.#acquiring.acquireAll(names, options) as Promise<HeldLock>;
  }

  /** Does the same as `withLock` for several names, which it acquires as `acquireAll` does. */
  withAll<Value>(names: readonly string[], body: LockBody<Value>): Promise<Value>;
  withAll<Value>(
    names: readonly string[],
    options: AcquireLockOptions | undefined,
    body: LockBody<Value>,
  ): Promise<Value>;
  async withAll<Value>(
    names: readonly string[],
    ...rest: readonly [LockBody<Value>] | readonly [AcquireLockOptions | undefined, LockBody<Value>]
  ): Promise<Value> {
    const [options, body] = rest.length === 1 ? [undefined, rest[0]] : rest;
    if (typeof body !== 'function') throw invalid('withAll(names, options?, body) needs a function to run');
    return this.#sections.run(await this.acquireAll(names, options), body);
  }

  /**
   * Permits of a semaphore: at most `limit` are out at once. If others ask for another limit, the smallest one counts. A lock of
   * the same name counts as a limit of 1. A plain number will do, but not for the compiler: programs have doubles of this method, which
   * would not fit another type.
   */
  semaphore(name: string, options: { readonly limit: number }): Semaphore;
  semaphore(name: string, options: number | { readonly limit: number }): Semaphore {
    checkOptions('semaphore', options, this.#core.isStrict);
    const limit = typeof options === 'number' ? options : options?.limit;
    checkLimit(limit);
    const canonical = this.#names.wire(name);
    return new Semaphore(name, limit, {
      timers: this.#core.timers,
      acquire: (permits, acquireOptions) =>
        this.#acquiring.permits(LOCK, name, permits, acquireOptions) as Promise<HeldLock>,
      tryAcquire: (permits, acquireOptions) =>
        this.#acquiring.permits(TRY, name, permits, acquireOptions) as Promise<TryResult>,
      run: (lock, body) => this.#sections.run(lock, body),
      setLimit: async (newLimit, callOptions) => {
        this.#shutdown.refuseFromOutside();
        await boundedCall(this.#core, callOptions, 'unknown', () =>
          this.#core.operate((session, seq, acked) => ['set-limit', session, seq, acked, canonical, newLimit]),
        );
      },
    });
  }

  /**
   * Opens once `count` different keys have been counted. All counts are forgotten `keep` (24 h) after the last new key, whether the latch is
   * open or not, and it begins anew. The `keep` of whoever counted last applies.
   * Rejects with LOCKD_UNSUPPORTED while a cluster is being upgraded.
   */
  latch(name: string, options: { readonly count: number; readonly keep?: Duration | undefined }): Latch {
    checkOptions('latch', options, true);
    const count = options?.count;
    if (!Number.isSafeInteger(count) || count < 1 || count > LIMITS.maxLatchCount)
      throw invalid(`the count of a latch, like { count: 3 }, is a whole number from 1 to ${LIMITS.maxLatchCount}`);
    const canonical = this.#names.wire(name);
    const keepMs = checkKeep(options.keep);
    return new Latch(name, count, {
      timers: this.#core.timers,
      count: async (given, options) => {
        const key = checkName(given, 'a key');
        this.#shutdown.refuseFromOutside();
        this.#core.requireLevel(2, 'a latch');
        const answer = await repeatableCall(this.#core, options, () =>
          this.#core.operate((session, seq, acked) => ['count-down', session, seq, acked, canonical, key, keepMs]),
        );
        return (answer as { readonly counted: number }).counted;
      },
      wait: async (options) => {
        checkIsObject(options, "{ wait: '1h' }");
        checkOptions('latch.wait', options, true);
        this.#core.requireLevel(2, 'a latch');
        await withinWait(this.#core.timers, options, (wait) =>
          this.#acquiring.acquire(LOCK, name, { wait, signal: options?.signal }, { latch: count }),
        );
      },
    });
  }

  /** Elects one leader at a time among the candidates for this name. */
  election(name: string): Election {
    checkName(name);
    return new Election(name, {
      timers: this.#core.timers,
      lead: (options, body) =>
        this.withLock(name, options, (term) => {
          this.#sections.lead(term);
          // Elected in the moment in which the client was closed.
          if (this.#shutdown.hasBegun) HeldLock.holdOf(term).askToStop();
          return body(term);
        }),
      isLeading: () => this.#sections.isLeading(name),
      isClosing: () => this.#shutdown.hasBegun,
      holder: async (options) => (await this.inspect(name, options)).holders[0],
      pause: (ms) => this.#core.pause(ms),
    });
  }

  /**
   * Runs `body` under the lock unless it has been completed for this key. A crash before completion lets another one run it; one
   * after does not. Nothing is recorded if `body` throws, or if it uses the `signal` of a lock and `close()` aborts that signal before
   * `body` returns. The call then rejects with a `LockLost`.
   */
  async once<Value>(name: string, options: OnceOptions, body: LockBody<Value>): Promise<OnceResult<Value>> {
    if (typeof options === 'function')
      throw invalid('once(name, { key }, body) runs work once: to listen for an event there is on(event, listener)');
    if (typeof body !== 'function') throw invalid('once(name, { key }, body) needs a function to run');
    if (typeof options?.key !== 'string')
      throw invalid("once(name, { key }, body) needs a `key`, like { key: '2026-01-31' }");
    if (options.mode === 'shared')
      throw invalid('once(name, { key }, body) runs one body at a time: it takes no `mode`');
    const key = checkName(options.key, '`key`');
    warnOfKey(key, false);
    const keepMs = checkKeep(options.keep);
    const lock = await this.#acquiring.acquire(LOCK, name, options, { onceKey: key });
    if (lock === undefined) return { ran: false };
    // When the service has recorded the work, it counts as done, even if the lock is lost right after that.
    const value = await this.#sections.within(lock, async () => {
      const result = await this.#sections.job(lock, body);
      try {
        await this.#core.operate((session, seq, acked) => ['complete', session, seq, acked, lock.handle, key, keepMs]);
      } catch (error) {
        // A loss: an error that says "try again" would have the work done twice.
        if (error instanceof LockdError && error.code === 'LOCKD_NOT_HELD') HeldLock.holdOf(lock).lose('unknown');
        lock.assertHeld();
        throw error;
      }
      return result;
    });
    return { ran: true, value };
  }

  /**
   * For a job that cron starts on several machines: one of them runs `body`, and the others wait until it is completed. If that machine dies
   * or `body` throws, the next one runs it. Resolves as `once` does, and refuses options that do not exist.
   */
  async cronJob<Value>(name: string, options: CronJobOptions, body: LockBody<Value>): Promise<OnceResult<Value>> {
    checkOptions('cronJob', options, true);
    if (typeof options?.key !== 'string' || typeof body !== 'function')
      throw invalid("cronJob(name, { key }, body) needs a `key`, like { key: '2026-12-24' }, and a function to run");
    warnOfKey(options.key, true);
    const { wait = Number.POSITIVE_INFINITY, keep = rememberedFor(options.key) } = options;
    return this.once(name, { ...options, wait, keep }, body);
  }

  /** Who holds a name and who waits for it, linearizable. */
  inspect(name: string, options: CallOptions | undefined): Promise<NameInfo>;
  inspect(name: string): Promise<NameInfo>;
  async inspect(name: string, options?: CallOptions): Promise<NameInfo> {
    const canonical = this.#names.wire(name);
    const value = await this.#read(options, (id) => ['inspect', id, canonical]);
    return value === null || value === undefined
      ? { name, kind: 'lock', limit: null, holders: [], waiters: [], holderCount: 0, waiterCount: 0, index: 0 }
      : this.#names.info(value);
  }

  /**
   * Names in use that begin with `prefix`, in order, linearizable page by page; at most `limit` (default 1000), and only those after
   * the name `after`. Fewer than `limit`: there are no more.
   */
  async list(
    prefix = '',
    options: { readonly limit?: number; readonly after?: string } & CallOptions = {},
  ): Promise<NameInfo[]> {
    checkOptions('list', options, this.#core.isStrict);
    const { timeout, signal } = options;
    const limit = options.limit ?? LIMITS.maxRowsPerList;
    if (!Number.isSafeInteger(limit) || limit < 0) throw invalid('`limit` is a whole number');
    if (typeof prefix !== 'string')
      throw invalid("list(prefix, options?) takes the beginning of names first: '' for all");
    const canonicalPrefix = this.#names.wireBeginning(prefix);
    const rows: NameInfo[] = [];
    let after: string | null = options.after === undefined ? null : this.#names.wire(options.after);
    while (rows.length < limit) {
      const pageLimit: number = Math.min(limit - rows.length, LIMITS.maxRowsPerList);
      const from: string | null = after;
      const page = await this.#read({ timeout, signal }, (id) => ['list', id, canonicalPrefix, pageLimit, from]);
      if (!Array.isArray(page))
        throw new LockdError('LOCKD_PROTOCOL', 'the answer to `list` is not a list', {
          retryable: false,
          outcome: 'not-applied',
        });
      for (const row of page) rows.push(this.#names.info(row));
      if (page.length < pageLimit) break;
      // As it came: the place in the order is that of the canonical form.
      after = (page.at(-1) as NameInfo).name;
    }
    return rows;
  }

  /**
   * Ends what `minHold` and `lockDelay` keep reserved on a name, and returns how many reservations that were. Who holds the name keeps
   * it. After a `lockDelay` a former holder may still be at work.
   */
  unreserve(name: string, options: CallOptions | undefined): Promise<number>;
  unreserve(name: string): Promise<number>;
  async unreserve(name: string, options?: CallOptions): Promise<number> {
    const canonical = this.#names.wire(name);
    this.#shutdown.refuseFromOutside();
    this.#core.requireLevel(2, 'unreserve');
    let total = 0;
    return repeatableCall(this.#core, options, async () => {
      for (;;) {
        const answer = await this.#core.operate((session, seq, acked) => ['unreserve', session, seq, acked, canonical]);
        const { ended, isMore } = answer as { readonly ended: number; readonly isMore: boolean };
        total += ended;
        if (!isMore) return total;
      }
    });
  }

  /** What the node this client is connected to says about itself and the cluster. */
  status(options: CallOptions | undefined): Promise<NodeStatus>;
  status(): Promise<NodeStatus>;
  async status(options?: CallOptions): Promise<NodeStatus> {
    this.#shutdown.refuseFromOutside();
    const answer = boundedCall(this.#core, options, 'not-applied', () => this.#core.query((id) => ['status', id]));
    return (await answer) as NodeStatus;
  }

  /**
   * Calls `listener` on connection and session events, in the asynchronous context in which it was added. Returns a function that
   * removes it.
   */
  on<Name extends keyof ClientEvents>(event: Name, listener: (event: ClientEvents[Name]) => void): () => void {
    return this.#core.events.on(event, listener);
  }

  /**
   * Aborts the signals of all locks, releases each lock when the body under it has returned, and locks from a bare `acquire` at once. Then
   * it ends the session and the connection. Resolves within `releaseTimeout` and never rejects: what still runs by then keeps its lock until
   * the TTL of the session is over. `drain` lets work go on for so long first; only leaders are asked to stop at once. `force` does not
   * wait for bodies.
   *
   * From the call on, waits end and new calls reject with LOCKD_CLOSED, except those that running bodies make. A later call can only
   * shorten the time. Within a body it does not wait for that body.
   */
  close(options: CloseOptions | undefined): Promise<void>;
  close(): Promise<void>;
  async close(options?: CloseOptions): Promise<void> {
    checkOptions('close', options, this.#core.isStrict);
    const drain = options?.drain;
    await this.#shutdown.close(drain === undefined ? 0 : checkDuration(drain, '`drain`', 0), options?.force === true);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #read(options: CallOptions | undefined, build: Parameters<ClientCore['read']>[0]): Promise<unknown> {
    this.#shutdown.refuseFromOutside();
    return boundedCall(this.#core, options, 'not-applied', () => this.#core.read(build));
  }
}
