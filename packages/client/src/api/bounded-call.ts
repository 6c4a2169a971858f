import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { Deferred, rejection } from '../errors/deferred.ts';
import { type LockdError, noQuorumError, unauthorizedError } from '../errors/errors.ts';
import { countAsHandled } from '../errors/expected-errors.ts';
import type { Duration, Outcome } from '../protocol/index.ts';
import type { RequestHost } from '../requests/request-host.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import { checkDuration, checkSignal } from './checks.ts';
import { checkNames, type Kinds } from './option-names.ts';

/**
 * Options of calls that do not wait for a lock. Each such method also has an overload without options, so that
 * TypeScript accepts the method as a callback, as in `process.on('SIGTERM', client.close.bind(client))`.
 */
export interface CallOptions {
  /**
   * How long to wait for the response. After that the call rejects with LOCKD_NO_QUORUM, but the operation may still
   * take effect.
   *
   * @defaultValue `requestTimeout` for reads and for calls that are safe to repeat; otherwise until the session ends
   */
  readonly timeout?: Duration | undefined;
  /**
   * Aborts the call, which rejects with the signal's reason. The operation may still take effect.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

export const CALL_OPTIONS: Kinds<CallOptions> = { timeout: 'any', signal: 'any' };

type CallHost = Pick<RequestHost, 'timers' | 'connector' | 'isStrict' | 'earlyCalls'>;

/**
 * Settles like `ask()`, unless the caller's timeout or signal fires first. `usualMs` is the default timeout. Throws
 * LOCKD_INVALID. `ask` runs only when the client is ready, so it can check the cluster level.
 */
export function boundedCall<Value>(
  { timers, connector, isStrict, earlyCalls }: CallHost,
  options: CallOptions | undefined,
  outcome: Outcome,
  ask: () => Promise<Value>,
  usualMs?: number,
): Promise<Value> {
  checkNames(undefined, CALL_OPTIONS, options, isStrict);
  const signal = checkSignal(options?.signal);
  const timeoutMs =
    options?.timeout === undefined
      ? (usualMs ?? earlyCalls?.timeoutMs)
      : checkDuration(options.timeout, '`timeout`', 1);
  if (signal === undefined && timeoutMs === undefined) return ask();
  const answer = new Deferred<Value>();
  const abort = (): void => {
    // The caller aborted the call, so an unhandled rejection is not worth reporting.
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
      const message = `no response within ${timeoutMs} ms: ${connector.silence}`;
      const { authFailure } = connector;
      let error = noQuorumError(message, outcome);
      if (earlyCalls?.remove(resume) === true)
        error =
          authFailure === undefined
            ? noQuorumError(message, 'not-applied')
            : unauthorizedError(authFailure, 'not-applied');
      end(() => answer.fail(error));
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
    earlyCalls?.remove(resume);
    settle();
  };
  const fail = (error: unknown): void => end(() => answer.fail(error));
  const resume = (failure?: LockdError): void => {
    try {
      if (failure !== undefined) throw failure;
      ask().then((value) => end(() => answer.resolve(value)), fail);
    } catch (error) {
      fail(error);
    }
  };
  if (earlyCalls === undefined) resume();
  else earlyCalls.add(resume);
  return answer.promise;
}

/** Like `boundedCall`, but rejects instead of throwing if the options are invalid. */
export function boundedOrRejected<Value>(...call: Parameters<typeof boundedCall<Value>>): Promise<Value> {
  try {
    return boundedCall(...call);
  } catch (error) {
    return rejection(error);
  }
}
