/**
 * The lock table's rules that depend on the cluster level, each with the level from which it applies. Old logs are
 * replayed with these, so never change the level of a released rule.
 */
const RULE_LEVELS = {
  /**
   * From cluster level 2 on, each request for semaphore permits states the semaphore's limit itself, and one name can
   * be used as both a lock and a semaphore.
   */
  limitPerRequest: 2,
  /** From cluster level 2 on, the `lockDelay` and `minHold` of a re-entrant acquire also apply to the outer lock. */
  reentryExtendsDelays: 2,
  /**
   * From cluster level 2 on, a re-entry keeps the mode that it requested, so a lock becomes shared when only shared
   * re-entries are left.
   */
  reentryKeepsMode: 2,
  /**
   * From cluster level 2 on, of the locks that a request lists as held by its caller (the `holding` option), only those
   * that have been granted are stored.
   */
  holdingListsOnlyGrants: 2,
  /**
   * From cluster level 2 on, if an acquire is refused because `minHold` or `lockDelay` reserves the lock, the error
   * includes `retryAfterMs`.
   */
  reportsRetryAfter: 2,
  /**
   * From cluster level 2 on, wall-clock timestamps and the log index of each shared grant are recorded, so that
   * `inspect` can show times.
   */
  recordsTimes: 2,
  /**
   * From cluster level 2 on, stealing one name of an acquire-all reserves its other names, because the holder may not
   * know of the loss.
   */
  stealReservesOtherNames: 2,
  /**
   * From cluster level 2 on, cancelling a granted request frees its names without a reservation, and answers `granted`.
   */
  cancelUndoesGrant: 2,
  /** From cluster level 2 on, a lock cannot be downgraded while it is re-entered. */
  downgradeNeedsSoleHandle: 2,
  /** From cluster level 2 on, a caller may overtake a waiting acquire-all that needs a name that the caller holds. */
  holderOvertakesAcquireAll: 2,
  /** From cluster level 2 on, the leader searches for deadlocks. */
  detectsDeadlocks: 2,
  /**
   * From cluster level 2 on, the leader logs the passing time every `STEP_MS`, so that a new leader need not restart
   * leases at their full length.
   */
  countsSteps: 2,

  /** From cluster level 3 on, a caller that already shares a name gets further shared grants without queueing. */
  sharedBypassesQueue: 3,
  /**
   * From cluster level 3 on, a stealing request whose notice period (`stealAfterMs`) has ended is served before those
   * whose period still runs.
   */
  readyStealerGoesFirst: 3,
  /**
   * From cluster level 3 on, a waiter that needs more permits than the semaphore's limit is refused when its queue is
   * served, which counts against the log entry's work budget.
   */
  serveRefusesOverLimit: 3,
  /**
   * From cluster level 3 on, after a steal, each other name of the victim stays reserved until every acquire that held
   * it has acknowledged the loss.
   */
  stealReservesPerHandle: 3,
  /** From cluster level 3 on, a reservation keeps the metadata that says who forced the release, and why. */
  reservationKeepsForcedBy: 3,
  /** From cluster level 3 on, upgrading a shared re-entry of an exclusive lock makes that re-entry exclusive. */
  upgradesSharedReentry: 3,
  /**
   * From cluster level 3 on, a waiter whose `once` job has completed is answered at once, or when its session
   * reattaches, wherever it is queued.
   */
  completionAnswersWaiters: 3,
  /**
   * From cluster level 3 on, the work that one log entry spends on queue overtaking is bounded, so the deadlock search
   * cannot rely on overtaking.
   */
  overtakingHasBudget: 3,
  /** From cluster level 3 on, the lock table stores the longest session TTL that it has granted. */
  tracksLongestTtl: 3,
  /**
   * From cluster level 3 on, checking a waiting acquire-all costs one unit of the log entry's work budget per lock
   * name, instead of one unit in total.
   */
  visitCostsPerName: 3,
  /** From cluster level 3 on, a deadlock error lists at most `MAX_CYCLE_NAMES` names. */
  boundsReportedCycle: 3,
  /**
   * From cluster level 3 on, a reported deadlock is verified by tracking which locks cannot be released because their
   * holders are waiting (`PinnedHolds`), not with `verdictAtLevel2`.
   */
  verdictUsesPinnedHolds: 3,
  /**
   * From cluster level 3 on, new latch waiters are queued under internal names that cannot collide with a lock's name.
   */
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
