import { LockdError } from '../errors/errors.ts';
import type { Duration, ErrorCode } from '../protocol/index.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { checkWait, DEFAULT_WAIT_MS } from './options.ts';

/** Codes that, if retryable, mean that the request was removed from the queue, for example with its session. */
const HAS_LEFT_QUEUE: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'LOCKD_WAIT_TIMEOUT',
  'LOCKD_SESSION_EXPIRED',
  'LOCKD_OUTCOME_UNKNOWN',
  'LOCKD_LOST',
]);

/** The `timeout` of a call that may make several requests. It bounds only the first response to any of them. */
export class ResponseTimeout {
  /** Call this when a request has been queued. */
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

  /** The timeout of the next request. Undefined once there was a response. */
  get restMs(): number | undefined {
    return this.#untilMs === undefined ? undefined : Math.max(1, this.#untilMs - this.#timers.now().monotonicMs);
  }
}

/**
 * Repeats the request, at the end of the queue, until it has a result or `signal` aborts. `ask` receives the last
 * failure. A try is repeated only if its session was lost.
 */
export async function askUntilAnswered<Result>(
  signal: AbortSignal | null | undefined,
  ask: (failure?: LockdError) => Promise<Result>,
  isTry = false,
): Promise<Result> {
  for (let failure: LockdError | undefined; ; ) {
    try {
      return await ask(failure);
    } catch (error) {
      // The signal's reason may be the loss of another lock.
      if (signal?.aborted === true) throw signal.reason;
      if (!(error instanceof LockdError && error.retryable && HAS_LEFT_QUEUE.has(error.code))) throw error;
      if (isTry && error.code !== 'LOCKD_SESSION_EXPIRED') throw error;
      failure = error;
    }
  }
}

/**
 * Repeats the request for the rest of the wait if the session is lost. For calls without a queue position. `ask`
 * receives the remaining wait.
 */
export async function withinWait(
  timers: Pick<TimerQueue, 'now'>,
  options: { readonly wait?: Duration | undefined; readonly signal?: AbortSignal | undefined } | undefined,
  ask: (wait: Duration) => Promise<unknown>,
): Promise<void> {
  const wait = options?.wait ?? DEFAULT_WAIT_MS;
  const waitMs = checkWait(wait);
  const untilMs = timers.now().monotonicMs + waitMs;
  for (let restOfWait = wait; ; ) {
    try {
      await ask(restOfWait);
      return;
    } catch (error) {
      // The signal's reason may be the loss of another lock.
      if (options?.signal?.aborted === true) throw error;
      if (!(error instanceof LockdError && error.code === 'LOCKD_SESSION_EXPIRED')) throw error;
    }
    const restMs = Math.ceil(untilMs - timers.now().monotonicMs);
    if (waitMs > 0 && wait !== Number.POSITIVE_INFINITY) restOfWait = Math.max(1, restMs);
  }
}
