import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { Deferred, rejection } from '../errors/deferred.ts';
import { LockdError } from '../errors/errors.ts';
import { countAsHandled } from '../errors/expected-errors.ts';
import type { Duration, Outcome } from '../protocol/index.ts';
import type { RequestHost } from '../requests/request-host.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import { checkDuration, checkSignal } from './checks.ts';
import { checkNames, type Kinds } from './option-names.ts';

/**
 * Options of calls that are answered at once if the service is there. Each such method has an overload without options,
 * which comes last: programs pass these methods as callbacks, like `process.on('SIGTERM', client.close.bind(client))`,
 * and those are called with other things.
 */
export interface CallOptions {
  /** How long the answer may take. Then the call rejects with LOCKD_NO_QUORUM; what it asked for may be done all the same. */
  readonly timeout?: Duration | undefined;
  /** Ends the call, which rejects with the signal's own reason; what it asked for may be done all the same. */
  readonly signal?: AbortSignal | undefined;
}

export const CALL_OPTIONS: Kinds<CallOptions> = { timeout: 'any', signal: 'any' };

/**
 * Settles as what `ask` returns, unless the caller's time or signal ends before. `usualMs` is the time if the caller says none. Throws
 * LOCKD_INVALID.
 */
export function boundedCall<Value>(
  { timers, connector, isStrict }: Pick<RequestHost, 'timers' | 'connector' | 'isStrict'>,
  options: CallOptions | undefined,
  outcome: Outcome,
  ask: () => Promise<Value>,
  usualMs?: number,
): Promise<Value> {
  checkNames(undefined, CALL_OPTIONS, options, isStrict);
  const signal = checkSignal(options?.signal);
  const timeoutMs = options?.timeout === undefined ? usualMs : checkDuration(options.timeout, '`timeout`', 1);
  if (signal === undefined && timeoutMs === undefined) return ask();
  const answer = new Deferred<Value>();
  const abort = (): void => {
    // The caller aborted this call itself, so its rejection need not be reported if nobody handles it.
    countAsHandled(answer.promise);
    answer.reject(signal?.reason);
  };
  if (signal?.aborted === true) {
    abort();
    return answer.promise;
  }
  let alarm: Alarm | undefined;
  if (timeoutMs !== undefined) {
    alarm = timers.alarmIn(timeoutMs, timers.now(), () => {
      const message = `no answer within ${timeoutMs} ms: ${connector.silence}`;
      end(() => answer.fail(new LockdError('LOCKD_NO_QUORUM', message, { retryable: true, outcome })));
    });
  }
  const target = {
    onAbort: () => {
      timers.enforceNow();
      end(abort);
    },
  };
  if (signal !== undefined) onAbort(signal, target);
  const end = (settle: () => void): void => {
    if (alarm !== undefined) timers.waits.remove(alarm);
    offAbort(signal, target);
    settle();
  };
  ask().then(
    (value) => end(() => answer.resolve(value)),
    (error: unknown) => end(() => answer.fail(error)),
  );
  return answer.promise;
}

/**
 * Does the same as `boundedCall`, for methods that are not asynchronous functions: rejects if the options are wrong,
 * and does not throw.
 */
export function boundedOrRejected<Value>(...call: Parameters<typeof boundedCall<Value>>): Promise<Value> {
  try {
    return boundedCall(...call);
  } catch (error) {
    return rejection(error);
  }
}

/**
 * Does what may be done twice without harm. Asks again if the session is lost before there is an answer, and rejects after
 * `requestTimeout` if the caller says no other time: without a session it would wait for ever.
 */
export function repeatableCall<Value>(
  host: Pick<RequestHost, 'timers' | 'connector' | 'isStrict'> & { readonly requestTimeoutMs: number },
  options: CallOptions | undefined,
  ask: () => Promise<Value>,
): Promise<Value> {
  let isOver = false;
  const askAgain = async (): Promise<Value> => {
    for (;;) {
      try {
        return await ask();
      } catch (error) {
        if (isOver || !(error instanceof LockdError && error.code === 'LOCKD_SESSION_EXPIRED')) throw error;
      }
    }
  };
  const answer = boundedCall(host, options, 'unknown', askAgain, host.requestTimeoutMs);
  const end = (): void => {
    isOver = true;
  };
  answer.then(end, end);
  return answer;
}
