import { LockdError } from '../errors/errors.ts';
import { uncertain } from '../errors/outcome.ts';
import type { ErrorCode } from '../protocol/index.ts';
import type { Duration } from '../settings/durations.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { checkWait, DEFAULT_WAIT_MS } from './options/lock-options.ts';

/**
 * Error codes that, if the error is retryable, mean that the acquire request is no longer in the lock's wait queue, for
 * example because its session expired.
 */
const HAS_LEFT_QUEUE: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'LOCKD_WAIT_TIMEOUT',
  'LOCKD_SESSION_EXPIRED',
  'LOCKD_OUTCOME_UNKNOWN',
  'LOCKD_LOST',
]);

/**
 * Tracks the `timeout` option across the retries of an acquire. The timeout applies only until the server first
 * responds to one of the attempts.
 */
export class ResponseTimeout {
  /** Call this when the server has queued the request. The timeout then no longer applies. */
  readonly onWaiting: () => void;
  readonly #timers: Pick<TimerQueue, 'now'>;
  #untilMs: number | undefined;

  constructor(timers: Pick<TimerQueue, 'now'>, timeoutMs: number, onWaiting: (() => void) | undefined) {
    this.#timers = timers;
    this.#untilMs = timers.now().monotonicMs + timeoutMs;
    this.onWaiting = () => {
      this.#untilMs = undefined;
      onWaiting?.();
    };
  }

  /** The time that is left of the timeout, for the next attempt. Undefined once the server has responded. */
  get restMs(): number | undefined {
    return this.#untilMs === undefined ? undefined : Math.max(1, this.#untilMs - this.#timers.now().monotonicMs);
  }
}

/**
 * Repeats an acquire request, at the end of the lock's wait queue, until it has a result or `signal` aborts. `ask`
 * receives the last failure. A non-waiting request (`isTry`) is repeated only if its session was lost.
 */
export async function askUntilAnswered<Result>(
  signal: AbortSignal | null | undefined,
  ask: (failure?: LockdError) => Promise<Result>,
  isTry = false,
): Promise<Result> {
  for (let failure: LockdError | undefined; ;) {
    try {
      return await ask(failure);
    } catch (thrown) {
      // Check the signal first: its reason may be the `LockLost` of another lock, which would look like a retryable
      // error.
      if (signal?.aborted === true) throw signal.reason;
      const error = failure === undefined || failure.outcome === 'not-applied' ? thrown : uncertain(thrown);
      if (!(error instanceof LockdError && error.retryable && HAS_LEFT_QUEUE.has(error.code))) throw error;
      if (isTry && error.code !== 'LOCKD_SESSION_EXPIRED') throw error;
      failure = error;
    }
  }
}

/**
 * Calls `ask` with the remaining wait time, and calls it again if the session is lost. For waits that have no queue
 * position to lose, such as `latch.wait()`.
 */
export async function withinWait(
  timers: Pick<TimerQueue, 'now'>,
  options: { readonly wait?: Duration | undefined; readonly signal?: AbortSignal | undefined } | undefined,
  ask: (wait: Duration | undefined) => Promise<unknown>,
): Promise<void> {
  const wait = options?.wait ?? DEFAULT_WAIT_MS;
  const waitMs = checkWait(wait);
  const untilMs = timers.now().monotonicMs + waitMs;
  for (let restOfWait = options?.wait ?? undefined; ;) {
    try {
      await ask(restOfWait);
      return;
    } catch (error) {
      // Check the signal first: its reason may be an error of another lock, which would look like this session's
      // expiry.
      if (options?.signal?.aborted === true) throw error;
      if (!(error instanceof LockdError && error.code === 'LOCKD_SESSION_EXPIRED')) throw error;
    }
    const restMs = Math.ceil(untilMs - timers.now().monotonicMs);
    if (waitMs > 0 && wait !== Number.POSITIVE_INFINITY) restOfWait = Math.max(1, restMs);
  }
}
