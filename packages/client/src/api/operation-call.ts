/** Calls that change the lock table without holding a lock. */
import type { ClientCore } from '../core/client-core.ts';
import { LockdError } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import { boundedCall, type CallOptions } from './bounded-call.ts';

/** Sends an operation, and resolves with its response. A call has one pending operation at most. */
type Operate = (build: (session: number, seq: number, acked: number) => ClientMessage) => Promise<unknown>;

/**
 * Like `boundedCall`, but nothing is sent after the call has timed out or was aborted. An operation that was queued
 * during an outage could otherwise undo what other clients have done since.
 */
export async function operationCall<Value>(
  core: ClientCore,
  options: CallOptions | undefined,
  ask: (operate: Operate) => Promise<Value>,
  usualMs?: number,
): Promise<Value> {
  const ended = new AbortController();
  const operate: Operate = (build) => core.operateUntil(ended.signal, build);
  try {
    return await boundedCall(core, options, 'unknown', () => ask(operate), usualMs);
  } finally {
    ended.abort();
  }
}

/**
 * Runs an idempotent operation, and repeats it if the session is lost before the response. The timeout defaults to
 * `requestTimeout`, because without a session the call would wait forever.
 */
export function repeatableCall<Value>(
  core: ClientCore,
  options: CallOptions | undefined,
  ask: (operate: Operate) => Promise<Value>,
): Promise<Value> {
  const askAgain = async (operate: Operate): Promise<Value> => {
    for (;;) {
      try {
        return await ask(operate);
      } catch (error) {
        if (!(error instanceof LockdError && error.code === 'LOCKD_SESSION_EXPIRED')) throw error;
      }
    }
  };
  return operationCall(core, options, askAgain, core.requestTimeoutMs);
}
