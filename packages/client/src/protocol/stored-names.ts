/**
 * Every lock name that the SDK derives from one of the application's, and every label that it adds to a request.
 * Instances of different releases find each other's locks and records by these, so none may change. The values of the
 * labels are defined in `role-marks.ts` and `limiter-marks.ts`, and the keys of the records in `schedule-format`.
 */
// oxlint-disable no-restricted-globals -- `Date` only converts times here, and never reads the clock.

/** On a request for a schedule's lock. Unlike a record, metadata lasts as long as the run. */
export const HOLD_METADATA = {
  /** `tick` for a regular run, `runNow`, `pause`, or `notes` if the holder only writes notes. */
  purpose: 'lockd.schedule',
  /** The run's `maxHold`, in milliseconds. */
  maxHold: 'lockd.maxHold',
} as const;

export const ROLE_METADATA = {
  /** On the requests of an election's candidates. The value is empty. */
  candidate: 'lockd.election',
  /** On the shared lock of a spread's member. The value is a `memberMark`. */
  member: 'lockd.spread',
  /** On the lock of a spread's item. The value is an `itemMark`. */
  item: 'lockd.item',
} as const;

export const LIMITER_METADATA = {
  /** On the permit under which a call runs. The value is the `rateMark` of the option `rate`. */
  call: 'lockd.limiter',
  /** On the permits that stand for recent starts, with their `rateMark`. Their expiry is no loss, as no work runs. */
  start: 'lockd.rate',
  /** On the permit of a call that has waited in its client's backlog, and on an excess. The value is a `backlogMark`. */
  backlog: 'lockd.backlog',
  /** On a pause, and beside `backlog` if the limiter has named rates. The value is a `limitsMark`. */
  limits: 'lockd.limits',
} as const;

/** Begins the name of every Web Lock. It makes the empty name valid, and keeps these names apart from semaphores. */
export const WEB_LOCK_PREFIX = 'web-locks:';

/** The lock of an item of a spread, or of a step of `each`. */
export function itemNameOf(parent: string, id: string): string {
  return `${parent}/${id}`;
}

/** The parent of the items of a step of `each`. */
export function stepNameOf(schedule: string, step: string): string {
  return `${schedule}/each/${step}`;
}

/** The latch with what a failed tick has left undone. */
export function unfinishedNameOf(schedule: string, tick: number): string {
  return `${schedule}/lockd:unfinished/${new Date(tick).toISOString()}`;
}

/** The latch that exists once a failed tick has succeeded after all. */
export function madeUpNameOf(schedule: string, tick: number): string {
  return `${schedule}/lockd:made-up/${new Date(tick).toISOString()}`;
}

/** The latch with the first tick that has run a step with a certain `key`. */
export function firstTickNameOf(schedule: string, keyId: string): string {
  return `${schedule}/lockd:first-tick/${keyId}`;
}

/** The latch with the times at which the pauses of a schedule were ended early. */
export function resumedNameOf(schedule: string): string {
  return `${schedule}/lockd:resumed`;
}

/** The lock whose records are the requests for reruns of all schedules under a prefix. */
export function boardNameOf(prefix: string): string {
  return `${prefix}lockd:rerun-requests`;
}

/** The latch with the progress of one request for a rerun. */
export function progressNameOf(schedule: string, id: number): string {
  return `${schedule}/lockd:rerun/${id}`;
}

/** The lock under which `keyed.withLock` runs its function. */
export function useNameOf(name: string, idempotencyKey: string): string {
  return `${name}/use/${idempotencyKey}`;
}

/** The semaphore with a limiter's recent starts. `key` names one of its `rates`. */
export function rateNameOf(name: string, key?: string): string {
  return key === undefined ? `${name}/rate` : `${name}/rate/${key}`;
}

/** The semaphore whose permits are a limiter's pauses. */
export function pauseNameOf(name: string): string {
  return `${name}/lockd:pause`;
}

/** The inverse of `rateNameOf` and `pauseNameOf`. Other locks can have the name of a rate too. */
export function parseLimiterName(
  name: string,
): { readonly limiter: string; readonly isPause: boolean; readonly key: string | undefined } | undefined {
  const [, limiter, pause, key] = /^(.+?)\/(?:(lockd:pause)|rate(?:\/([^/]+))?)$/s.exec(name) ?? [];
  return limiter === undefined ? undefined : { limiter, isPause: pause !== undefined, key };
}
