import { LockdError } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import type { Step } from './program.ts';
import { type Actor, CANCELLED, LibraryError, THROWN } from './scope.ts';

/** Error codes that no program should ever cause. */
const NEVER: ReadonlySet<string> = new Set(['LOCKD_INVALID', 'LOCKD_PROTOCOL', 'LOCKD_UNAUTHORIZED']);

/**
 * Returns the SDK's error with which a step has failed, or undefined if the program itself caused the failure. Throws
 * if no correct SDK fails like this.
 */
export function refusalOf(actor: Actor, step: Step, error: unknown): LockdError | undefined {
  if (error === undefined || error === CANCELLED || error === THROWN) return undefined;
  if (error instanceof LibraryError) return refusalOf(actor, step, error.cause);
  // `each` rejects with the errors of its items.
  if (error instanceof AggregateError) return error.errors.map((each) => refusalOf(actor, step, each)).find(Boolean);
  // A lost Web Lock rejects with an `AbortError` whose `cause` is the SDK's error.
  const cause = error instanceof DOMException && error.name === 'AbortError' ? error.cause : error;
  if (!(cause instanceof LockdError))
    throw error instanceof Error ? error : new Error(`${step.call} fails with ${JSON.stringify(error)}`);
  if (NEVER.has(cause.code))
    throw new Violation('no undue refusal', `${actor.name} gets ${cause.code} from ${step.call}: ${cause.message}`);
  return cause;
}
