import { Deferred } from '../errors/deferred.ts';
import { LockdError, type LockLost } from '../errors/errors.ts';
import type { NameInfo } from '../protocol/index.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { askUntilAnswered } from './endless-wait.ts';
import { HeldLock } from './held-lock.ts';
import type { AcquireLockOptions } from './options.ts';
import { lossesFirst } from './public-calls.ts';
import type { TryResult } from './results.ts';

/** Comes before each name in the cluster. So the empty name can be used too, and no semaphore has the same name. */
const PREFIX = 'web-locks:';

const MAX_NAMES_SHOWN = 100_000;
/** A release waits no longer for the answer to an earlier request: without one, the cluster is away. */
const LONGEST_STEP_MS = 1000;

export interface WebLockOptions {
  /** @default 'exclusive' */
  readonly mode?: 'exclusive' | 'shared' | undefined;
  /** Does not wait: the callback gets null where the lock is not to be had now. */
  readonly ifAvailable?: boolean | undefined;
  /** Takes the lock from all who hold it, and goes before all who wait. */
  readonly steal?: boolean | undefined;
  /** Ends the waiting; the request rejects with the signal's own reason. */
  readonly signal?: AbortSignal | undefined;
}

/** A lock as its callback sees it. `token` and `signal` are those of `HeldLock`; a browser's own locks have neither. */
export interface WebLock {
  readonly name: string;
  readonly mode: 'exclusive' | 'shared';
  /** Fencing token: a later grant has a larger one. */
  readonly token: number;
  /** Aborts with a `LockLost` when the lock is stolen or lost. */
  readonly signal: AbortSignal;
}

export interface WebLockInfo {
  name: string;
  mode: 'exclusive' | 'shared';
  /** The session of the client, as text. */
  clientId: string;
}

/** What web locks need of their client. */
export interface WebLockParts {
  readonly timers: TimerQueue;
  /** Acquires a lock like `LockClient.acquire`. `onWaiting` is called when the request stands in the queue. */
  acquire(name: string, options: AcquireLockOptions, onWaiting: () => void): Promise<HeldLock>;
  tryAcquire(name: string, options: AcquireLockOptions): Promise<TryResult>;
  list(prefix: string, options: { readonly limit: number }): Promise<readonly NameInfo[]>;
  inspect(name: string): Promise<NameInfo>;
  /** Runs a callback while the client knows that there is work under the lock, and releases that after it. */
  execute<Value>(lock: HeldLock, callback: () => Value | PromiseLike<Value>): Promise<Value>;
  pause(ms: number): Promise<void>;
}

type Callback<Value> = (lock: WebLock) => Value;

/**
 * The Web Locks API (https://w3c.github.io/web-locks/) among all clients of a cluster: a `LockManager`, as `navigator.locks` is.
 * What is wrong with a call rejects as there, with a TypeError or a DOMException; what only a cluster can meet, with a `LockdError`.
 *
 * A request waits as long as it takes, also for the cluster. If its session is lost meanwhile, it goes to the end of the
 * queue. With `ifAvailable` it rejects with LOCKD_NO_QUORUM if nobody answers, as `query()` does.
 */
export class WebLocks {
  readonly #parts: WebLockParts;
  /**
   * Requests and releases that the service has not answered yet, by name. The service does the steps of other calls in
   * any order, and the standard has one queue.
   */
  readonly #underWay = new Map<string, Set<Step>>();

  static {
    lossesFirst(WebLocks, (locks) => locks.#parts.timers);
  }

  /** @internal */
  constructor(parts: WebLockParts) {
    this.#parts = parts;
  }

  /**
   * Waits for the lock, without end unless `signal` aborts, and holds it until what `callback` returns has settled. Settles as
   * that does, after the release. Rejects with an AbortError as soon as the lock is stolen or lost (`cause` is the `LockLost`);
   * the callback goes on, and has to look at `lock.signal`.
   */
  request<Value>(name: string, callback: Callback<Value>): Promise<Awaited<Value>>;
  request<Value>(
    name: string,
    options: WebLockOptions & { readonly ifAvailable?: false | undefined },
    callback: Callback<Value>,
  ): Promise<Awaited<Value>>;
  request<Value>(
    name: string,
    options: WebLockOptions,
    callback: (lock: WebLock | null) => Value,
  ): Promise<Awaited<Value>>;
  async request<Value>(
    name: string,
    ...rest: readonly [Callback<Value>] | readonly [WebLockOptions, Callback<Value>]
  ): Promise<Awaited<Value>> {
    const clusterName = `${PREFIX}${name}`;
    const [given, callback] = rest.length === 1 ? [undefined, rest[0]] : rest;
    const options = converted(given);
    if (typeof callback !== 'function' || options === undefined)
      throw new TypeError('request(name, options?, callback) takes a function to call, and options in an object');
    const problem = problemOf(clusterName, options);
    if (problem !== undefined) throw new DOMException(problem, 'NotSupportedError');

    const held = await this.#acquire(clusterName, options);
    if (held === undefined) return await callback(null as never);
    if (options.signal?.aborted === true) {
      // After the grant, but before anybody was told of it.
      void HeldLock.dispose(held);
      throw options.signal.reason;
    }
    const lock: WebLock = {
      name: clusterName.slice(PREFIX.length),
      mode: options.mode,
      token: held.token,
      get signal() {
        return held.signal;
      },
    };
    const release = new Step(clusterName);
    const execute = async (): Promise<Awaited<Value>> => {
      try {
        return await callback(lock);
      } finally {
        // Requests that were made before find the lock taken.
        const before = this.#before(clusterName);
        this.#begin(release);
        if (before !== undefined) await Promise.race([before, this.#parts.pause(LONGEST_STEP_MS)]);
      }
    };
    try {
      return await whileHeld(held, () => this.#parts.execute(held, execute));
    } finally {
      this.#end(release);
    }
  }

  /**
   * Who holds and who waits, of all clients of the cluster; waiters of a name are in the order of their turns. Each name is as it was at
   * some moment since the call. Shows 100,000 names, and 1,000 holders and 1,000 waiters of each.
   */
  async query(): Promise<{ held: WebLockInfo[]; pending: WebLockInfo[] }> {
    const before = this.#before();
    // If nobody answers, this read says so in time.
    if (before !== undefined) await Promise.race([before, this.#parts.list(PREFIX, { limit: 1 }).then(() => before)]);
    const held: WebLockInfo[] = [];
    const pending: WebLockInfo[] = [];
    for (const row of await this.#parts.list(PREFIX, { limit: MAX_NAMES_SHOWN })) {
      const isWhole = row.holderCount <= row.holders.length && row.waiterCount <= row.waiters.length;
      const { holders, waiters } = isWhole ? row : await this.#parts.inspect(row.name);
      const info = ({ mode, session }: { readonly mode: string; readonly session: number }): WebLockInfo => ({
        name: row.name.slice(PREFIX.length),
        mode: mode === 'shared' ? 'shared' : 'exclusive',
        clientId: String(session),
      });
      held.push(...holders.map(info));
      pending.push(...waiters.map(info));
    }
    return { held, pending };
  }

  /** Returns undefined if the lock is not available. */
  async #acquire(name: string, { mode, ifAvailable, steal, signal }: Converted): Promise<HeldLock | undefined> {
    const step = new Step(name);
    this.#begin(step);
    try {
      if (!ifAvailable)
        // Standard requests wait for as long as it takes: none is refused for a deadlock.
        return await this.#parts.acquire(name, { mode, steal, signal, wait: Infinity, background: true }, () =>
          this.#end(step),
        );
      const result = await askUntilAnswered(signal, () => this.#parts.tryAcquire(name, { mode }));
      return result.ok ? result.lock : undefined;
    } catch (error) {
      if (signal?.aborted !== true && error instanceof LockdError && error.code === 'LOCKD_INVALID')
        throw new TypeError(error.message, { cause: error });
      throw error;
    } finally {
      this.#end(step);
    }
  }

  /** Settles when all steps that are under way have an answer, or those of one name; undefined if there is none. */
  #before(name?: string): Promise<unknown> | undefined {
    const steps =
      name === undefined
        ? [...this.#underWay.values()].flatMap((each) => [...each])
        : [...(this.#underWay.get(name) ?? [])];
    return steps.length === 0 ? undefined : Promise.all(steps.map(({ answered }) => answered.promise));
  }

  #begin(step: Step): void {
    const steps = this.#underWay.get(step.name);
    if (steps === undefined) this.#underWay.set(step.name, new Set([step]));
    else steps.add(step);
  }

  #end(step: Step): void {
    const steps = this.#underWay.get(step.name);
    steps?.delete(step);
    if (steps?.size === 0) this.#underWay.delete(step.name);
    step.answered.resolve();
  }
}

/** A request or a release that the service has not answered yet. */
class Step {
  readonly name: string;
  readonly answered: Deferred<void> = new Deferred<void>();

  constructor(name: string) {
    this.name = name;
  }
}

interface Converted {
  readonly ifAvailable: boolean;
  readonly mode: 'exclusive' | 'shared';
  readonly signal: AbortSignal | undefined;
  readonly steal: boolean;
}

/** Converts a value to text, also an object, as browsers do with every argument of their API. */
const toText: (value: unknown) => string = String;

/**
 * Converts options as browsers convert a dictionary of WebIDL: inherited members count, and any value is true or false.
 * Returns undefined if `given` is no dictionary.
 */
function converted(given: unknown): Converted | undefined {
  if (given !== undefined && typeof given !== 'object' && typeof given !== 'function') return undefined;
  const options = (given ?? {}) as Readonly<Record<keyof WebLockOptions, unknown>>;
  const ifAvailable = Boolean(options.ifAvailable);
  const mode = options.mode === undefined ? 'exclusive' : toText(options.mode);
  if (mode !== 'exclusive' && mode !== 'shared') throw new TypeError("`mode` is 'exclusive' or 'shared'");
  const { signal } = options;
  if (signal === null) throw new TypeError('`signal` is an AbortSignal, or left out');
  return { ifAvailable, mode, signal: signal as AbortSignal | undefined, steal: Boolean(options.steal) };
}

/** Returns why the standard refuses what was asked for, or undefined. */
function problemOf(clusterName: string, { mode, ifAvailable, steal, signal }: Converted): string | undefined {
  if (clusterName.startsWith(`${PREFIX}-`)) return 'names that begin with "-" are reserved';
  if (steal && ifAvailable) return '`steal` and `ifAvailable` exclude each other';
  if (steal && mode === 'shared') return 'only an exclusive lock can be taken with `steal`';
  if (signal !== undefined && (steal || ifAvailable))
    return '`signal` ends a wait: with `steal` and with `ifAvailable` there is none';
  return undefined;
}

/** Settles as `action` does, after the release, or with an AbortError as soon as the lock is lost. */
async function whileHeld<Value>(lock: HeldLock, action: () => Value): Promise<Awaited<Value>> {
  // Do not use the getter of the lock: that would count as telling its holder.
  const hold = HeldLock.holdOf(lock);
  const { signal } = hold;
  if (signal.aborted && !lock.held) throw abortError(signal.reason as LockLost);
  const lost = new Promise<never>((_, reject) => {
    hold.onLost = () => reject(abortError(signal.reason as LockLost));
  });
  const done = async (): Promise<Awaited<Value>> => {
    const value = await action();
    const loss = await HeldLock.dispose(lock);
    if (loss !== undefined) throw abortError(loss);
    return value;
  };
  return await Promise.race([lost, done()]);
}

function abortError(loss: LockLost): DOMException {
  // Not every browser takes a cause with the constructor.
  return Object.defineProperty(new DOMException(loss.message, 'AbortError'), 'cause', { value: loss });
}
