/** One term: the time for which a function leads an election, or owns an item of a spread. */

import type { ClientParts } from '../api/acquiring.ts';
import { HeldLock, type LockBody } from '../api/held-lock.ts';
import { causesOf } from '../errors/deferred.ts';
import { isOfClose, LockdError, type LockLost, lossAmongCauses } from '../errors/errors.ts';
import { isTransient } from '../errors/transient.ts';
import type { Hold } from '../locks/hold.ts';

/** After an error of a term's function, the delay doubles up to this. A term of this length resets it. */
export const MAX_BACKOFF_MS = 30_000;

/** How the function has ended, unless a loss of its term or a request to stop has made it throw. */
export type TermEnd<Value> =
  | { readonly type: 'returned'; readonly value: Value }
  | { readonly type: 'failed'; readonly error: unknown; readonly termMs: number };

/**
 * Runs `lead` under the lock, and releases it. If a loss has ended the term, this rejects with the `LockLost`, in
 * whatever form `lead` has thrown it. If `lead` has thrown the reason of `signal`, it rejects with that.
 */
export async function runTerm<Value>(
  { core, sections, shutdown }: ClientParts,
  elected: Promise<HeldLock>,
  lead: LockBody<Value>,
  signal?: AbortSignal,
): Promise<TermEnd<Value>> {
  let hold: Hold | undefined;
  let failure: Extract<TermEnd<Value>, { type: 'failed' }> | undefined;
  const body: LockBody<Value> = async (term) => {
    hold = HeldLock.holdOf(term);
    hold.abortOnRelease();
    const startMs = core.timers.now().monotonicMs;
    sections.lead(term);
    // `close()` was called just as this client got the lock.
    if (shutdown.hasBegun) hold.askToStop();
    try {
      return await lead(term);
    } catch (error) {
      failure = { type: 'failed', error, termMs: core.timers.now().monotonicMs - startMs };
      const loss = hold.isInterrupted ? hold.closedLoss() : (hold.loss() ?? hold.reassignment);
      throw lossAmongCauses(error, loss) ?? error;
    }
  };
  try {
    return { type: 'returned', value: await sections.run('election.run', elected, body) };
  } catch (thrown) {
    // The fence can notice a steal before this client does. The response to the release has settled that by now.
    const loss = hold?.loss() ?? hold?.lossWhileHeld;
    const error = loss !== undefined && isStaleTokenOf(loss, thrown) ? loss : thrown;
    const isOfLoss = (loss ?? hold?.reassignment) !== undefined && endsOnlyTerm(error);
    const isOfClosing = shutdown.hasBegun && (isOfClose(error) || endsOnlyTerm(error));
    const isOfSignal = signal?.aborted === true && causesOf(failure?.error).includes(signal.reason);
    if (failure === undefined || isOfLoss || isOfClosing) throw error;
    if (isOfSignal) throw signal.reason;
    return failure;
  }
}

/** Whether the error means a lost term or a transient failure, after which a candidate tries again. */
export function endsOnlyTerm(error: unknown): error is LockdError {
  return isTransient(error, 'overload', 'loss');
}

/** Whether `error`, or one of its causes, is the `StaleToken` of the grant that was lost. */
function isStaleTokenOf({ lockName, token }: LockLost, error: unknown): boolean {
  return causesOf(error).some(
    (cause) =>
      cause instanceof LockdError &&
      cause.code === 'LOCKD_STALE_TOKEN' &&
      cause.lockName === lockName &&
      'token' in cause &&
      cause.token === token,
  );
}
