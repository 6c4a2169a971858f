/** Operations that need the access `force`, from cluster level 3 on. Each answers whether its target existed. */
import { COMMAND, type CommandOf, MODE } from '../commands/definitions.ts';
import { dropCompletion } from '../state/completions.ts';
import { reservationBytes } from '../state/footprint.ts';
import { forcedBy } from '../state/identity.ts';
import type { LockRequest, RequestExtra } from '../state/lock-request.ts';
import type { Session } from '../state/session.ts';
import type { TableState } from '../state/state.ts';
import { holdOf } from './deadlines.ts';
import { endHold } from './grants.ts';

/** Removes the record of a completion or a latch. Requests that wait keep waiting. */
export function resetRecord(state: TableState, session: Session, seq: number, recordKey: string): void {
  const record = state.completions.get(recordKey);
  if (record !== undefined) dropCompletion(state, record);
  state.done(session, seq, { existed: record !== undefined });
}

/** Returns the hold of permits that this handle has on the name, or undefined. */
export function permitOf(state: TableState, name: string, session: number, handle: number): LockRequest | undefined {
  const hold = holdOf(state, session, handle);
  return hold?.mode === MODE.permit && hold.name === name ? hold : undefined;
}

/** Ends one hold of permits, with its re-entries. Its slots stay reserved, so that an unreachable holder can detect the loss. */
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
      state.footprint.bytes -= reservationBytes(hold);
      (hold.extra as RequestExtra).metadata = command[at.metadata];
      state.footprint.bytes += reservationBytes(hold);
    }
  }
  state.done(session, seq, { existed: hold !== undefined });
}
