import type { ReservationInfo } from '@lockd/client/protocol';
import { FLAG, type LockRequest, modeName, NO_EXPIRY_MS } from '../state/lock-request.ts';
import type { TableState } from '../state/state.ts';
import { restMs } from '../state/steps.ts';

/** Describes why a grant keeps its name reserved after it has ended, and for how long. */
export function reservationInfo(state: TableState, reservation: LockRequest): ReservationInfo {
  const { extra, flags } = reservation;
  const isDelayed = (flags & FLAG.delayPending) !== 0;
  const delayMs = isDelayed ? restMs(state, extra?.lockDelayMs ?? 0, extra?.countedStep ?? 0) : 0;
  const isHeldOpen = (flags & FLAG.minHoldPending) !== 0;
  const minHoldMs = isHeldOpen ? restMs(state, extra?.minHoldMs ?? 0, extra?.grantedStep ?? 0) : 0;
  return {
    why: !isDelayed ? 'minHold' : (extra?.revokedFrom ?? 0) > 0 ? 'break' : 'delay',
    mode: modeName(reservation.mode),
    token: reservation.token,
    restMs: Math.max(delayMs, minHoldMs),
    ...((flags & FLAG.recovered) !== 0 ? { isRecovered: true } : {}),
    ...(extra?.lockDelayMs === NO_EXPIRY_MS ? { isPermanent: true } : {}),
  };
}
