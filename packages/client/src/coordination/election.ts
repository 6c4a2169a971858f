import type { ClientParts } from '../api/acquiring.ts';
import { HeldLock, type LockBody } from '../api/held-lock.ts';
import type { CallOptions } from '../api/options/call-options.ts';
import { checkIsObject, checkMetadata, checkSignal, functionAndOptions } from '../api/options/checks.ts';
import type { AcquireLockOptions } from '../api/options/lock-options.ts';
import { checkNames, type Kinds } from '../api/options/option-names.ts';
import { publicCalls } from '../api/public-calls.ts';
import { LOCK } from '../api/results.ts';
import { startWork } from '../api/sections/unawaited-work.ts';
import type { WatchOptions } from '../api/watch.ts';
import { forCaller, keepAsThrown } from '../errors/callers.ts';
import { countAsHandled, isExpected, isReasonOf } from '../errors/deferred.ts';
import { closedError, invalid, isOfClose, type LockdError, ofLock } from '../errors/errors.ts';
import { uncertain } from '../errors/outcome.ts';
import { warnOf, warnOfError } from '../errors/warnings.ts';
import { type HolderInfo, LIMITS, type NameInfo, ROLE_METADATA } from '../protocol/index.ts';
import { realClock } from '../time/clock.ts';
import { sleep } from '../time/sleep.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { warnOnce } from '../warnings/warn.ts';
import { endsOnlyTerm, MAX_BACKOFF_MS, runTerm, type TermEnd } from './term.ts';

/** Delay before an election candidate requests the lock again after a transient error. */
const PAUSE_MS = 1000;
/** A shorter overload is ordinary backpressure. */
const LASTING_OVERLOAD_MS = 10_000;

/**
 * Options of `Election.run`. `signal` cancels the wait to be elected, but does not end a term that has begun. With a
 * `lease`, a term ends unless the leader calls `term.extend` in time, so another candidate replaces a leader that hangs.
 */
export interface CandidateOptions
  extends Pick<AcquireLockOptions, 'signal' | 'metadata' | 'lease' | 'lockDelay' | 'background'> {
  /**
   * Gets each error of the leader's function, after its term has ended. If it throws, `run` rejects with that error.
   *
   * @defaultValue a warning with LOCKD_UNHANDLED_ERROR
   */
  readonly onError?: ((error: unknown) => unknown) | undefined;
}

/** The other options of a lock would give several leaders, or none that stays. */
const OPTIONS: Kinds<CandidateOptions> = {
  signal: 'any',
  metadata: 'any',
  lease: 'any',
  lockDelay: 'any',
  background: 'flag',
  onError: 'any',
};

/** `left-running`: the function has returned unasked, and has never read its signal, so its work cannot stop. */
type LeaderEnd<Value> = TermEnd<Value> | { readonly type: 'left-running' };

/** The parts of the client that an `Election` uses. */
export interface ElectionParts extends ClientParts {
  holder(options: CallOptions | undefined): Promise<HolderInfo | undefined>;
  observe(options: WatchOptions | undefined): AsyncIterableIterator<HolderInfo | undefined>;
}

/** Leader election: the leader is the client that holds the lock of this name. Other candidates wait in FIFO order. */
export class Election {
  readonly name: string;
  readonly #parts: ElectionParts;

  static {
    publicCalls(Election, {
      timersOf: (election) => election.#parts.core.timers,
      nameOf: ({ name }) => name,
      except: 'run',
    });
  }

  /** @internal */
  constructor(name: string, parts: ElectionParts) {
    this.name = name;
    this.#parts = parts;
  }

  /**
   * Waits until this client is elected, then calls `lead` with the election's lock, called `term` here. `lead` must
   * return when `term.signal` aborts, because another client may then lead with a larger fencing token. After such a
   * loss, this client becomes a candidate again. A candidate keeps trying through an outage, and while the cluster
   * refuses it.
   *
   * If `lead` throws, the term ends and `onError` gets the error. This client becomes a candidate again after 1 s,
   * which doubles up to 30 s while the errors go on. The loss of the term is no such error, also not as the cause of
   * another error, or as the `StaleToken` of the lost term. Nor is an `AbortError` without a cause, once `term.signal`
   * has aborted.
   *
   * To resign, finish all work, `await term.release()`, and return: `run` resolves with the result. If `lead` returns
   * while this client still leads, the term ends too. If it has never read `term.signal`, its work may go on beside the
   * next leader's, so `run` rejects with LOCKD_INVALID. Otherwise lockd only warns, because `term.signal` aborts whenever
   * a term ends. If the client is closed while it does not lead, `run` resolves with undefined.
   *
   * `run` rejects if `onError` throws, or if the request for the lock fails with a non-retryable error. It rejects with
   * the signal's reason if `options.signal` cancels the wait, and with LOCKD_CLOSED if it is called after `close()`.
   *
   * @example
   * ```ts
   * await locks.election('scheduler').run(async (term) => {
   *   while (!term.signal.aborted) await dispatchDueJobs(term.token);
   * });
   * ```
   */
  run<Value>(options: CandidateOptions | undefined, lead: LockBody<Value>): Promise<Value>;
  /**
   * Waits until this client is elected, and calls `lead`, which must return when `term.signal` aborts. The options may
   * also come first.
   */
  run<Value>(lead: LockBody<Value>, options?: CandidateOptions): Promise<Value>;
  run<Value>(
    first: LockBody<Value> | CandidateOptions | undefined,
    second?: LockBody<Value> | CandidateOptions,
  ): Promise<Value> {
    const { core, shutdown } = this.#parts;
    // Other calls hide the unhandled rejection of any expected error. A candidacy may end in silence only on request.
    const running: Promise<Value> = this.#campaign(first, second).then(undefined, (error: unknown) => {
      const isOfClosing = (shutdown.hasBegun || core.isClosing) && isExpected(error);
      if (isOfClosing || isReasonOf(first, error) || isReasonOf(second, error)) countAsHandled(running);
      throw forCaller(error, this.name, [first, second]);
    });
    return running;
  }

  async #campaign<Value>(
    first: LockBody<Value> | CandidateOptions | undefined,
    second: LockBody<Value> | CandidateOptions | undefined,
  ): Promise<Value> {
    const usage = 'election(name).run(options?, lead)';
    const [lead, given] = functionAndOptions<LockBody<Value>, AcquireLockOptions & CandidateOptions>(
      usage,
      first,
      second,
    );
    if (lead === second) checkIsObject(given, '{ signal }');
    const { onError = this.#warn, ...options } = given ?? {};
    const signal = checkSignal(options.signal);
    if (typeof onError !== 'function') throw invalid('`onError` must be a function');
    if (options.wait !== undefined)
      throw invalid('`election.run` has no option `wait`: pass a `signal`, such as AbortSignal.timeout(5000)');
    checkNames('election.run', OPTIONS, { ...given });
    const { core, shutdown, acquiring } = this.#parts;
    if (shutdown.hasBegun) {
      // Yield before rejecting, so that a caller's catch-and-retry loop cannot starve timers and sockets. Use the real
      // event loop: under a simulated clock, such a loop would keep time from advancing.
      await new Promise<void>((resolve) => realClock.endOfTurn(resolve));
      throw closedError('not-applied');
    }
    const overload = new OverloadWarning(this.name, core.timers);
    const failAgain = (error: unknown): never => {
      throw uncertain(error, signal);
    };
    let backoffMs = 0;
    for (let isFirst = true; ; isFirst = false) {
      let end: LeaderEnd<Value> | undefined;
      try {
        const endless = { ...options, metadata: withMark(options.metadata), wait: LIMITS.maxDurationMs };
        const elected = acquiring.acquire('election.run', LOCK, this.name, endless, undefined, overload);
        const term = (isFirst ? elected : elected.catch(failAgain)) as Promise<HeldLock>;
        end = await this.#lead(term, signal, lead, overload.onWaiting);
      } catch (error) {
        // Resolve instead of rejecting after `close()`. Services often do not await `run()`, so a rejection would crash
        // the process on every shutdown.
        if (shutdown.hasBegun && (isOfClose(error) || endsOnlyTerm(error))) return undefined as Value;
        if (!endsOnlyTerm(error)) throw error;
        // The client itself refuses a request beyond its `maxPending`.
        if (error.code === 'LOCKD_OVERLOADED') overload.onOverload(error);
      }
      if (end?.type === 'returned') return end.value;
      if (end?.type === 'left-running') throw uncertain(ofLock(this.name, invalid(returnedText(this.name))));
      if (end !== undefined) {
        backoffMs = end.termMs >= MAX_BACKOFF_MS ? PAUSE_MS : Math.min(2 * backoffMs || PAUSE_MS, MAX_BACKOFF_MS);
        await report(onError, end.error);
      }
      const pauseMs = end === undefined ? PAUSE_MS : backoffMs;
      if (!shutdown.hasBegun)
        await sleep(core.timers, pauseMs, { timer: 'referenced', signals: [signal], wakers: shutdown.beforeAbort });
      // The signal's reason may be the `LockLost` of another lock, which the check above mistakes for lost leadership.
      signal?.throwIfAborted();
      if (shutdown.hasBegun) return undefined as Value;
    }
  }

  readonly #warn = (error: unknown): void => {
    const what = `the leader of the election ${JSON.stringify(this.name)} has thrown an error, and becomes a candidate again (set \`onError\` to handle it)`;
    warnOfError(what, error, { clock: this.#parts.core.timers.warningClock, subject: this.name });
  };

  /** Runs one term. Rejects as `runTerm` does. */
  async #lead<Value>(
    elected: Promise<HeldLock>,
    signal: AbortSignal | undefined,
    lead: LockBody<Value>,
    onElected: () => void,
  ): Promise<LeaderEnd<Value>> {
    const { shutdown } = this.#parts;
    let isLeftRunning = false;
    const body: LockBody<Value> = async (term) => {
      onElected();
      const value = await startWork('election.run', lead, term);
      if (!term.held || shutdown.hasBegun || term.wanted.aborted || signal?.aborted === true) return value;
      // An application may stop its leader just before it closes the client, and a rejection would crash that shutdown.
      if (HeldLock.holdOf(term).isSignalGiven) warnOnce('LOCKD_LEADER_RETURNED', returnedText(this.name), 'returned');
      else isLeftRunning = true;
      return value;
    };
    const end = await runTerm(this.#parts, elected, body, signal);
    return isLeftRunning && end.type === 'returned' ? { type: 'left-running' } : end;
  }

  /**
   * Whether this client currently leads this election. True until the function passed to `run` returns or the
   * election's lock is lost.
   */
  get isLeader(): boolean {
    return this.#parts.sections.isLeading(this.name);
  }

  /**
   * Resolves with the current leader and its `metadata`, or with undefined if there is none. The read is linearizable.
   */
  leader(options: CallOptions | undefined): Promise<HolderInfo | undefined>;
  leader(): Promise<HolderInfo | undefined>;
  async leader(options?: CallOptions): Promise<HolderInfo | undefined> {
    return await this.#parts.holder(options);
  }

  /**
   * Yields the current leader, or undefined if there is none, and then each new one. It yields nothing when only the
   * waiting candidates change. Otherwise it behaves like `client.watch`: a slow loop skips to the newest leader.
   *
   * @example
   * ```ts
   * for await (const leader of locks.election('scheduler').observe()) route(leader?.metadata?.url);
   * ```
   */
  observe(options?: WatchOptions): AsyncIterableIterator<HolderInfo | undefined> {
    return this.#parts.observe(options);
  }
}

/** Lets tools tell an election from other locks, unless the program's own metadata leaves no room. */
function withMark(metadata: CandidateOptions['metadata']): CandidateOptions['metadata'] {
  checkMetadata(metadata ?? {});
  const marked = { ...metadata, [ROLE_METADATA.candidate]: '' };
  try {
    checkMetadata(marked);
    return marked;
  } catch {
    return metadata;
  }
}

/** Returns the leader with only the metadata that the program has set. */
export function leaderOf({ holders: [holder] }: NameInfo): HolderInfo | undefined {
  if (holder === undefined) return undefined;
  const { metadata: { [ROLE_METADATA.candidate]: _, ...metadata } = {}, ...leader } = holder;
  return Object.keys(metadata).length === 0 ? leader : { ...leader, metadata };
}

async function report(onError: (error: unknown) => unknown, error: unknown): Promise<void> {
  try {
    await onError(error);
  } catch (thrown) {
    keepAsThrown(thrown);
    throw thrown;
  }
}

function returnedText(name: string): string {
  return `the function of \`election.run\` for ${JSON.stringify(name)} has returned, so another instance may lead, and this client is no candidate any more. Return only after \`term.signal\` has aborted and the work has stopped. To resign on purpose, \`await term.release()\` first`;
}

/** Warns once for each period in which the cluster refuses a candidate's requests as overloaded. */
class OverloadWarning {
  readonly #name: string;
  readonly #timers: TimerQueue;
  /** When the next refusal warns, on the monotonic clock. Undefined outside such a period. */
  #dueMs: number | undefined;

  constructor(name: string, timers: TimerQueue) {
    this.#name = name;
    this.#timers = timers;
  }

  readonly onWaiting = (): void => {
    this.#dueMs = undefined;
  };

  readonly onOverload = (error: LockdError): void => {
    const nowMs = this.#timers.now().monotonicMs;
    this.#dueMs ??= nowMs + LASTING_OVERLOAD_MS;
    if (nowMs < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    const consequence = `This client has been unable to join the election ${JSON.stringify(this.#name)} for ${LASTING_OVERLOAD_MS / 1000} s, and keeps trying. It cannot lead meanwhile.`;
    warnOf(ofLock(this.#name, error), consequence, this.#timers.warningClock);
  };
}
