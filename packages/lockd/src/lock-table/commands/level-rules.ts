/**
 * The lock table's rules that depend on the cluster level, each with the level from which it applies. Old logs are
 * replayed with these, so never change the level of a released rule.
 */
const RULE_LEVELS = {
  /** Each permit request has its own limit, and one name can be both a lock and a semaphore. */
  limitPerRequest: 2,
  /** The `lockDelay` and `minHold` of a re-entry apply to the whole hold. */
  reentryExtendsDelays: 2,
  /** A re-entry keeps the mode that it requested, so a lock becomes shared when only shared re-entries are left. */
  reentryKeepsMode: 2,
  /** In a request's `holding` option, which lists the locks that its caller holds, only granted handles are stored. */
  holdingListsOnlyGrants: 2,
  /** If a reservation causes an acquire to be refused, the error includes `retryAfterMs`. */
  reportsRetryAfter: 2,
  /** Wall-clock timestamps and the log index of each shared grant are recorded, so that `inspect` can show times. */
  recordsTimes: 2,
  /** Stealing one name of an acquire-all reserves its other names, because the holder may not know of the loss. */
  stealReservesOtherNames: 2,
  /** Cancelling a granted request frees its names without a reservation, and answers `granted`. */
  cancelUndoesGrant: 2,
  /** A lock cannot be downgraded while it is re-entered. */
  downgradeNeedsSoleHandle: 2,
  /** A caller may overtake a waiting acquire-all that needs a name that the caller holds. */
  holderOvertakesAcquireAll: 2,
  /** The leader searches for deadlocks. */
  detectsDeadlocks: 2,
  /** The leader counts elapsed time in the log, in steps of `STEP_MS`. */
  countsSteps: 2,

  /** A caller that already shares a name gets further shared grants without queueing. */
  sharedBypassesQueue: 3,
  /**
   * A stealing request whose notice period (`stealAfterMs`) has ended is served before those whose period still runs.
   */
  readyStealerGoesFirst: 3,
  /** A waiter that needs more permits than the limit is refused in `serve`, which counts against the work budget. */
  serveRefusesOverLimit: 3,
  /**
   * After a steal, each other name of the victim stays reserved until every acquire that held it has acknowledged the
   * loss.
   */
  stealReservesPerHandle: 3,
  /** A reservation keeps the metadata that says who forced the release, and why. */
  reservationKeepsForcedBy: 3,
  /** Upgrading a shared re-entry of an exclusive hold makes that re-entry exclusive. */
  upgradesSharedReentry: 3,
  /**
   * A waiter whose `once` job has completed is answered at once, or when its session reattaches, wherever it is queued.
   */
  completionAnswersWaiters: 3,
  /**
   * The work that one log entry spends on queue overtaking is bounded, so the deadlock search cannot rely on
   * overtaking.
   */
  overtakingHasBudget: 3,
  /** The table records the longest session TTL that it has granted. */
  tracksLongestTtl: 3,
  /** Visiting an acquire-all costs one unit of the log entry's work budget per name, instead of one unit in total. */
  visitCostsPerName: 3,
  /** A deadlock error lists at most `MAX_CYCLE_NAMES` names. */
  boundsReportedCycle: 3,
  /** A reported deadlock is verified with `PinnedHolds`, not with `verdictAtLevel2`. */
  verdictUsesPinnedHolds: 3,
  /** New latch waiters are queued under internal names that cannot collide with a lock's name. */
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
