/**
 * The lock table's rules that depend on the cluster level, each with the level from which it applies. Old logs are
 * replayed with these, so never change the level of a released rule.
 */
const RULE_LEVELS = {
  /** Each permit request has its own limit, and one name can be both a lock and a semaphore. */
  limitPerRequest: 2,
  /** The `lockDelay` and `minHold` of a re-entry apply to the whole hold. */
  reentryExtendsDelays: 2,
  /** A re-entry keeps the mode that it asked for, so a hold becomes shared when only shared re-entries are left. */
  reentryKeepsMode: 2,
  /** Of the handles that a request says its caller holds, only granted ones are stored. */
  holdingListsOnlyGrants: 2,
  /** A refusal that a reservation causes says when the reservation ends. */
  reportsRetryAfter: 2,
  /** Time notes and the entry of each shared grant are recorded, so that inspection can show times. */
  recordsTimes: 2,
  /** Stealing one name of an acquire-all reserves its other names, because the holder may not know of the loss. */
  stealReservesOtherNames: 2,
  /** Cancelling a granted request frees its names without a reservation, and answers `granted`. */
  cancelUndoesGrant: 2,
  /** A hold that has several handles cannot be downgraded. */
  downgradeNeedsSoleHandle: 2,
  /** A caller may overtake a waiting acquire-all that needs a name that the caller holds. */
  holderOvertakesAcquireAll: 2,
  /** The leader searches for deadlocks. */
  detectsDeadlocks: 2,
  /** The leader counts elapsed time in the log, in steps of `STEP_MS`. */
  countsSteps: 2,

  /** A caller that already shares a name gets further shared grants without queueing. */
  sharedBypassesQueue: 3,
  /** A stealing request whose notice has ended goes before those that still give notice. */
  readyStealerGoesFirst: 3,
  /** A waiter that exceeds its limit is refused when it is served, within the entry's budget. */
  serveRefusesOverLimit: 3,
  /** After a steal, a name is reserved only for the handles that cover it. */
  stealReservesPerHandle: 3,
  /** A reservation keeps the metadata that says who forced the release, and why. */
  reservationKeepsForcedBy: 3,
  /** Upgrading a shared re-entry of an exclusive hold makes that re-entry exclusive. */
  upgradesSharedReentry: 3,
  /** A request whose `once` work is done is answered at once, or when its session returns, wherever it is queued. */
  completionAnswersWaiters: 3,
  /** One entry does a bounded amount of overtaking, so the deadlock search cannot rely on it. */
  overtakingHasBudget: 3,
  /** The table records the longest session TTL that it has granted. */
  tracksLongestTtl: 3,
  /** Visiting an acquire-all takes one unit of the entry's budget for each name, not one in all. */
  visitCostsPerName: 3,
  /** A deadlock error lists at most `MAX_CYCLE_NAMES` names. */
  boundsReportedCycle: 3,
  /** A reported deadlock is verified with `PinnedHolds`, not with `verdictAtLevel2`. */
  verdictUsesPinnedHolds: 3,
  /** New latch waiters queue under names that no lock can have. */
  latchQueuesHaveReservedNames: 3,
} as const;

/** Whether each rule applies. */
export type LevelRules = { readonly [Rule in keyof typeof RULE_LEVELS]: boolean };

/** Returns the rules of a cluster level. */
export function rulesAt(level: number): LevelRules {
  // Overwriting a copy gives the rules of all levels one object shape, which keeps reading them fast.
  const rules: Record<string, number | boolean> = { ...RULE_LEVELS };
  for (const [rule, firstLevel] of Object.entries(RULE_LEVELS)) rules[rule] = level >= firstLevel;
  return rules as LevelRules;
}
