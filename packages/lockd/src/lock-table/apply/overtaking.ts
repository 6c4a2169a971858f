/**
 * Queue overtaking, which avoids deadlocks with acquire-all. A request does not queue behind an acquire-all that waits
 * for a lock held by the request's own caller. For example, all clients lock `a` and then `b`, but one acquire-all asks
 * for both. It is first in the queue of `b` while it waits for `a`. The holder of `a` may overtake it in the queue of
 * `b`, along with the waiters behind it.
 *
 * From cluster level 3 on, one log entry spends at most `TableState.overtakingBudget` steps on this. A request that is
 * not examined keeps its place, and the deadlock search grants it out of order if necessary.
 */

import { MODE } from '../commands/definitions.ts';
import { type LockRequest, partsOf } from '../state/lock-request.ts';
import type { Session } from '../state/session.ts';
import type { TableState } from '../state/state.ts';

/** Maximum number of waiters behind the head of a queue that are checked for overtaking. */
const MAX_OVERTAKERS = 1000;

/**
 * Decides which waiters one caller may overtake. Results are cached, so an instance is valid only while the lock table
 * does not change.
 */
export class Overtaking {
  readonly #state: TableState;
  readonly #session: Session;
  readonly #holding: readonly number[];
  #holds: CallerHolds | undefined;
  #answers: Map<LockRequest, boolean> | undefined;

  /** `holding` has the handles of the caller's locks. */
  constructor(state: TableState, session: Session, holding: readonly number[]) {
    this.#state = state;
    this.#session = session;
    this.#holding = holding;
  }

  /** Whether `first`, the first waiter of a queue, asks for several names, and the caller holds one of them. */
  mayOvertake(first: LockRequest): boolean {
    const state = this.#state;
    const parts = first.extra?.parts;
    if (!state.rules.holderOvertakesAcquireAll || parts === undefined || this.#holding.length === 0) return false;
    this.#answers ??= new Map();
    let answer = this.#answers.get(first.main);
    if (answer === undefined) {
      this.#holds ??= this.#collectHolds();
      const { exclusive, otherNames } = this.#holds;
      answer =
        spend(state, parts.length) &&
        parts.some(({ name, record: { holder } }) => otherNames.has(name) || exclusive.has(holder?.main));
      this.#answers.set(first.main, answer);
    }
    return answer;
  }

  /** Whether `part`, a waiter of this caller, is first in its queue or may overtake the first waiter. */
  hasTurn(part: LockRequest): boolean {
    const first = this.#state.firstEligible(part.record);
    return first === undefined || first === part || this.mayOvertake(first);
  }

  #collectHolds(): CallerHolds {
    const holds: CallerHolds = { exclusive: new Set(), otherNames: new Set() };
    if (!spend(this.#state, this.#holding.length)) return holds;
    const others = new Set<LockRequest>();
    for (const handle of this.#holding) {
      const held = this.#session.requests.get(handle);
      if (held?.isGranted !== true) continue;
      const hold = held.hold.main;
      (hold.mode === MODE.exclusive ? holds.exclusive : others).add(hold);
    }
    for (const hold of others) {
      const parts = partsOf(hold);
      if (!spend(this.#state, parts.length)) break;
      for (const { name } of parts) holds.otherNames.add(name);
    }
    return holds;
  }
}

/**
 * The locks that a caller holds. An exclusive lock is the only holder of its names, so its up to 1,000 names need not
 * be listed.
 */
interface CallerHolds {
  readonly exclusive: Set<LockRequest | undefined>;
  readonly otherNames: Set<string>;
}

export function overtakingOf(state: TableState, waiter: LockRequest): Overtaking {
  return new Overtaking(state, waiter.session, waiter.extra?.holding ?? []);
}

/**
 * Deducts `steps` from the log entry's budget for overtaking. Returns false if it is used up. Cluster level 2 has no
 * such budget.
 */
function spend(state: TableState, steps: number): boolean {
  if (!state.rules.overtakingHasBudget) return true;
  state.overtakingBudget -= steps;
  return state.overtakingBudget >= 0;
}

/** The requests behind `first` that need not wait for it. Used when `first` cannot be granted yet. */
export function* overtakers(state: TableState, first: LockRequest): Generator<LockRequest, void, void> {
  // Overtaking is pointless while the lock is held exclusively, because no waiter can be granted.
  if (
    !state.rules.holderOvertakesAcquireAll ||
    first.extra?.parts === undefined ||
    first.record.holder?.mode === MODE.exclusive
  )
    return;
  if (first.record.queue?.nestedCount === 0) return;
  let count = 0;
  for (let next = first.next; next !== undefined && count < MAX_OVERTAKERS; next = next.next, count++) {
    if (!spend(state, 1)) return;
    if (!next.session.isEligible || (next.extra?.holding.length ?? 0) === 0) continue;
    if (overtakingOf(state, next).mayOvertake(first) && spend(state, partsOf(next).length)) yield next;
  }
}
