import { closedError, invalid, LockdError } from '../errors/errors.ts';
import { warnOnce } from '../errors/warnings.ts';
import { type HolderInfo, LIMITS } from '../protocol/index.ts';
import { realClock } from '../time/clock.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import type { CallOptions } from './bounded-call.ts';
import type { LockBody } from './held-lock.ts';
import type { AcquireLockOptions } from './options.ts';
import { lossesFirst } from './public-calls.ts';

/** The pause between two attempts if nobody can be elected for now. */
const PAUSE_MS = 1000;

/** `signal` ends the wait to be elected. It does not end a term that has begun. */
export type CandidateOptions = Pick<AcquireLockOptions, 'signal' | 'metadata'>;

/** What an election needs of its client. */
export interface ElectionParts {
  readonly timers: TimerQueue;
  /** Runs the body under the lock, as a term of office. */
  lead<Value>(options: AcquireLockOptions, body: LockBody<Value>): Promise<Value>;
  isLeading(): boolean;
  isClosing(): boolean;
  holder(options: CallOptions | undefined): Promise<HolderInfo | undefined>;
  pause(ms: number): Promise<void>;
}

/**
 * Elects one leader at a time: the client that holds the lock of this name. The other candidates wait, first come,
 * first served.
 */
export class Election {
  readonly name: string;
  readonly #parts: ElectionParts;

  static {
    lossesFirst(Election, (election) => election.#parts.timers);
  }

  /** @internal */
  constructor(name: string, parts: ElectionParts) {
    this.name = name;
    this.#parts = parts;
  }

  /**
   * Waits until this client is elected, and runs `lead`. `lead` has to return when `term.signal` aborts, because
   * another client may lead then, with a larger `term.token`. After such a loss this client becomes a candidate again.
   *
   * Resolves with what `lead` returns while the client still leads, which ends the term. Resolves with undefined if the
   * client is closed meanwhile. Rejects with LOCKD_CLOSED if it is called after `close()`, with errors of `lead`, with the
   * signal's reason, and with errors that no further attempt can mend. If `lead` throws a LockdError that is `retryable`,
   * or the loss of a lock, this client becomes a candidate again instead.
   */
  async run<Value>(lead: LockBody<Value>, options: CandidateOptions = {}): Promise<Value> {
    if (typeof lead !== 'function') throw invalid('election(name).run(lead, options?) needs a function to run');
    if ((options as AcquireLockOptions | null)?.wait !== undefined)
      warnOnce('`wait` does not end a candidacy: give `run` a `signal`, like AbortSignal.timeout(5000)');
    if (this.#parts.isClosing()) {
      // A loop that catches the error and retries must not starve timers and sockets. This takes a turn of the real
      // event loop, because endless turns of a virtual clock would keep its time from moving.
      await new Promise<void>((resolve) => realClock.endOfTurn(resolve));
      throw closedError('not-applied');
    }
    for (;;) {
      try {
        return await this.#parts.lead({ ...options, wait: LIMITS.maxDurationMs }, lead);
      } catch (error) {
        // A service has no reason to await its candidacy. If this rejected, the process would end with an error
        // whenever it is shut down.
        if (this.#parts.isClosing() && isOfClosing(error)) return undefined as Value;
        if (!isPassing(error)) throw error;
      }
      // The error may be the signal's reason, and may look like the loss of a term, for example if it is the loss of
      // another lock.
      options?.signal?.throwIfAborted();
      await this.#parts.pause(PAUSE_MS);
    }
  }

  /**
   * Whether this client leads now, through any object of this election. True until `lead` has returned or the lock is
   * lost.
   */
  get isLeader(): boolean {
    return this.#parts.isLeading();
  }

  /** Who leads, with the `metadata` it stands with; undefined while nobody does. Linearizable. */
  leader(options: CallOptions | undefined): Promise<HolderInfo | undefined>;
  leader(): Promise<HolderInfo | undefined>;
  leader(options?: CallOptions): Promise<HolderInfo | undefined> {
    return this.#parts.holder(options);
  }
}

/** Whether a candidacy or a term may end with this error because the client was closed. */
function isOfClosing(error: unknown): boolean {
  return isPassing(error) || (error instanceof LockdError && error.code === 'LOCKD_CLOSED');
}

/** Whether the term was lost, or nobody could be elected for now. */
function isPassing(error: unknown): boolean {
  return error instanceof LockdError && (error.retryable || error.code === 'LOCKD_LOST');
}
