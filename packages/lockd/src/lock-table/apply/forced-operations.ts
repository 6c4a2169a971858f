/** Operations that need the right `force`, from cluster level 3 on. Each responds with whether its target existed. */
import { COMMAND, type CommandOf, MODE } from '../commands/definitions.ts';
import { dropCompletion } from '../state/completions.ts';
import { forcedBy } from '../state/identity.ts';
import type { LockRequest, RequestExtra } from '../state/lock-request.ts';
import type { Session } from '../state/session.ts';
import type { TableState } from '../state/state.ts';
import { holdOf } from './deadlines.ts';
import { endHold } from './grants.ts';

/** Removes a job's completion record or a latch's record. Waiting requests keep waiting. */
export function resetRecord(state: TableState, session: Session, seq: number, recordKey: string): void {
  const record = state.completions.get(recordKey);
  if (record !== undefined) dropCompletion(state, record);
  state.done(session, seq, { existed: record !== undefined });
}

/** Returns the request by which this session and handle hold permits of the semaphore `name`, or undefined. */
export function permitOf(state: TableState, name: string, session: number, handle: number): LockRequest | undefined {
  const hold = holdOf(state, session, handle);
  return hold?.mode === MODE.permit && hold.name === name ? hold : undefined;
}

/**
 * Revokes the semaphore permits of one request and its re-entries. Their slots stay reserved, so that an unreachable
 * holder can detect the loss.
 */
export function revokePermit(
  state: TableState,
  session: Session,
  seq: number,
  command: CommandOf<'revokePermit'>,
): void {
  const at = COMMAND.revokePermit;
  const hold = permitOf(state, command[at.name], command[at.holderSession], command[at.holderHandle]);
  if (hold !== undefined) {
    state.touchRequest(hold);
    const extra = hold.extra as RequestExtra;
    extra.lockDelayMs = Math.max(extra.lockDelayMs, command[at.lockDelayMs]);
    endHold(state, hold, 'forced', true, undefined, { by: forcedBy(command[at.metadata], session.identity) });
    if (hold.isReservation) {
      state.countReservation(hold, -1);
      (hold.extra as RequestExtra).metadata = command[at.metadata];
      state.countReservation(hold, 1);
    }
  }
  state.done(session, seq, { existed: hold !== undefined });
}
