/**
 * The wait-for graph for deadlock detection. A waiting request *pins* the locks that it lists in `holding`: its caller
 * does not release them while it waits. Every other lock, and every reservation, is assumed to end eventually, as is a
 * lock that a waiting `steal` will take. Wait timeouts and leases are ignored.
 */
import { mayTake } from '../apply/grants.ts';
import { MODE } from '../commands/definitions.ts';
import { exceedsLimit, FLAG, type LockRequest, limitOf, partsOf } from '../state/lock-request.ts';
import type { NameRecord } from '../state/name-record.ts';
import type { TableState } from '../state/state.ts';

/** How to break a deadlock: grant one wait out of queue order, or refuse it. */
export type Verdict = { readonly type: 'grant' } | { readonly type: 'refuse'; readonly cycle: readonly LockRequest[] };

/** The waiting requests whose callers hold one contended lock. */
interface Pin {
  readonly waits: Set<LockRequest>;
  /**
   * The subset of `waits` whose callers hold the lock in a mode other than shared. An exclusive lock becomes shared if
   * only shared re-entries are left.
   */
  readonly unsharedWaits: Set<LockRequest>;
}

const NONE: readonly LockRequest[] = [];

/** Tracks the locks that cannot be released because their holders are waiting for other locks. */
export class PinnedHolds {
  /** Units of work done so far: one for each request, lock or holder that was examined. The caller enforces a limit. */
  steps = 0;
  readonly #state: TableState;
  /**
   * Maps each held lock to the waiting requests of its holder, which prevent its release. The value is undefined for a
   * lock that cannot block a waiter forever.
   */
  readonly #byHold: Map<LockRequest, Pin | undefined> = new Map();
  readonly #byName: Map<NameRecord, Map<LockRequest, Pin>> = new Map();
  readonly #byWait: Map<LockRequest, Pin[]> = new Map();

  constructor(state: TableState) {
    this.#state = state;
  }

  /** The waiting requests whose callers hold a contended lock, in the order in which they were added. */
  get waits(): IterableIterator<LockRequest> {
    return this.#byWait.keys();
  }

  has(wait: LockRequest): boolean {
    return this.#byWait.has(wait);
  }

  /** Records that the caller of `wait` holds the lock with this handle. */
  add(wait: LockRequest, handle: number): void {
    this.steps++;
    const held = wait.session.requests.get(handle);
    if (held?.isGranted !== true) return;
    const hold = held.hold.main;
    if (!this.#byHold.has(hold)) this.#byHold.set(hold, this.#pinOf(hold));
    const pin = this.#byHold.get(hold);
    if (pin === undefined) return;
    if (held.mode !== MODE.shared) pin.unsharedWaits.add(wait);
    if (pin.waits.has(wait)) return;
    pin.waits.add(wait);
    this.#byWait.getOrInsert(wait, []).push(pin);
  }

  /** Removes a waiting request that turned out not to be deadlocked. */
  delete(wait: LockRequest): void {
    for (const pin of this.#byWait.get(wait) ?? []) {
      this.steps++;
      pin.waits.delete(wait);
      pin.unsharedWaits.delete(wait);
    }
    this.#byWait.delete(wait);
  }

  /**
   * Returns the waiting requests whose callers hold locks that block `part`. The list is empty if `part` can be granted
   * once all other holders have released.
   */
  blockersOf(part: LockRequest): readonly LockRequest[] {
    this.steps++;
    const holders = this.#byName.get(part.record);
    if (holders === undefined || part.mode === MODE.latch || exceedsLimit(part)) return NONE;
    const found: LockRequest[] = [];
    let permits = part.extra?.count ?? 1;
    let limit = limitOf(part);
    for (const [holder, pin] of holders) {
      this.steps++;
      if (pin.waits.size === 0) holders.delete(holder);
      if (part.mode === MODE.shared && holder.mode === MODE.shared) break;
      const [wait] = part.mode === MODE.shared ? pin.unsharedWaits : pin.waits;
      if (wait === undefined) continue;
      if (part.mode !== MODE.permit || holder.mode !== MODE.permit) return [wait];
      found.push(wait);
      permits += holder.extra?.count ?? 1;
      limit = Math.min(limit, limitOf(holder));
      if (permits > limit) return found;
    }
    return NONE;
  }

  #pinOf(hold: LockRequest): Pin | undefined {
    const parts = partsOf(hold);
    this.steps += parts.length;
    const contended = parts.filter((part) => !part.isAlone && part.record.queue !== undefined);
    if (contended.length === 0 || contended.some((part) => this.#willBeStolen(part))) return undefined;
    const pin: Pin = { waits: new Set(), unsharedWaits: new Set() };
    for (const part of contended) {
      this.#byName.getOrInsertComputed(part.record, () => new Map()).set(part, pin);
    }
    return pin;
  }

  /**
   * Whether a waiting `steal` will evict this holder. Checking the head of the queue suffices: the newest `steal` is
   * first, and evicts every holder that an older one would.
   */
  #willBeStolen(holder: LockRequest): boolean {
    const first = this.#state.firstEligible(holder.record);
    return first !== undefined && (first.flags & (FLAG.steal | FLAG.asks)) !== 0 && mayTake(first, holder);
  }
}

/** Whether `wait` would end now if it were first in all its queues. */
export function canBeServed(wait: LockRequest): boolean {
  if (!wait.session.isEligible) return false;
  return partsOf(wait).every(
    (part) => exceedsLimit(part) || part.record.hasRoomFor(part.mode, limitOf(part), part.extra?.count),
  );
}

/**
 * Follows `blockers` from `start` until a wait comes up again, and returns the cycle. Every wait on the way must have a
 * blocker.
 */
export function cycleFrom(start: LockRequest, blockers: ReadonlyMap<LockRequest, LockRequest>): LockRequest[] {
  const path = new Set<LockRequest>();
  let next = start;
  for (; !path.has(next); next = blockers.get(next) as LockRequest) path.add(next);
  const waits = [...path];
  return waits.slice(waits.indexOf(next));
}
