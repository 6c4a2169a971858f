/** Describes past holds. The CLI and the dashboard share this wording, so it must run in a browser too. */

import { printable } from '@lockd/client/portable';
import type { HoldCause, PastHold } from '@lockd/client/protocol';
import { ownerText } from './owner-text.ts';

const CAUSES: Readonly<Record<HoldCause, string>> = {
  released: 'released',
  closed: 'released by closing the client',
  cancelled: 'cancelled by its client',
  upgraded: 'upgraded to exclusive',
  downgraded: 'downgraded to shared',
  deleted: 'lost: another client sent a Redis DEL',
  'session-expired': 'lost: the session expired',
  disconnected: 'lost: the client disconnected',
  'session-ended': 'lost: an operator ended the session',
  'lease-expired': 'lost: the lease expired',
  'max-hold': 'lost: maxHold expired',
  stolen: 'lost: taken by force',
  forced: 'lost: the permit was revoked',
};

/** Describes how a hold ended, like `released` or `lost: maxHold expired`. */
export function endingText({ cause, isKeyExpiry, isCrash, isOtherNameStolen }: PastHold): string {
  if (isOtherNameStolen === true) return 'lost: another lock of the same request was taken by force';
  if (isKeyExpiry === true) return 'expired without a renewal';
  if (isCrash === true) return 'lost: the process crashed';
  return Object.hasOwn(CAUSES, cause) ? CAUSES[cause] : printable(cause);
}

/** Describes a loss like `At 03:10, worker.js (pid 7) lost the lock: maxHold expired.` */
export function lossText(hold: PastHold, timeText: (wallMs: number) => string): string {
  return `At ${timeText(hold.until)}, ${ownerText(hold)} ${endingText(hold).replace('lost:', 'lost the lock:')}.`;
}

/** Returns a note on the losses that the history lacks at this cluster level, or undefined if it lacks none. */
export function missingLossesText(level: number | undefined): string | undefined {
  return level === undefined || level >= 4
    ? undefined
    : 'Until the cluster has reached level 4, a loss that the client has reported, such as an expired maxHold, is recorded as a release.';
}
