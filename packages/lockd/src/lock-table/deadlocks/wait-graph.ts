/**
 * Which waits block which. A wait *pins* the holds that it names in `holding`: its caller does not release them before the wait ends. Every other hold, and
 * every reservation, ends by itself. So does a hold that a waiting `steal` will take. Wait timeouts and leases do not count as ways out.
 */
import { mayTake } from '../apply/grants.ts';
import { MODE } from '../commands/definitions.ts';
import { exceedsLimit, FLAG, type LockRequest, limitOf, partsOf } from '../state/lock-request.ts';
import type { NameRecord } from '../state/name-record.ts';
import type { TableState } from '../state/state.ts';

/** How to break a deadlock: grant one wait out of turn, or refuse it. */
export type Verdict = { readonly type: 'grant' } | { readonly type: 'refuse'; readonly cycle: readonly LockRequest[] };

/** A hold that others wait for, and the waits that pin it. */
interface Pin {
  readonly waits: Set<LockRequest>;
  /** Those that need more than a shared hold. An exclusive hold becomes shared if only shared re-entries are left. */
  readonly unsharedWaits: Set<LockRequest>;
}

const NONE: readonly LockRequest[] = [];

/** The holds that a set of waits pins. */
export class PinnedHolds {
  /** Work done so far: one step for each handle, name or holder that was examined. The caller bounds it. */
  steps = 0;
  readonly #state: TableState;
  /** Undefined for a hold that cannot block a wait forever. */
  readonly #byHold: Map<LockRequest, Pin | undefined> = new Map();
  readonly #byName: Map<NameRecord, Map<LockRequest, Pin>> = new Map();
  readonly #byWait: Map<LockRequest, Pin[]> = new Map();

  constructor(state: TableState) {
    this.#state = state;
  }

  /** The waits that pin a hold which others wait for, in the order in which they were added. */
  get waits(): IterableIterator<LockRequest> {
    return this.#byWait.keys();
  }

  has(wait: LockRequest): boolean {
    return this.#byWait.has(wait);
  }

  /** Adds one handle of the `holding` of `wait`. */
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
    const pins = this.#byWait.get(wait);
    if (pins === undefined) this.#byWait.set(wait, [pin]);
    else pins.push(pin);
  }

  /** Call this for a wait that will end. */
  delete(wait: LockRequest): void {
    for (const pin of this.#byWait.get(wait) ?? []) {
      this.steps++;
      pin.waits.delete(wait);
      pin.unsharedWaits.delete(wait);
    }
    this.#byWait.delete(wait);
  }

  /** Returns waits whose pinned holds leave no room for `part`. The list is empty if there is room once all other holds have ended. */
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
      const holders = this.#byName.get(part.record);
      if (holders === undefined) this.#byName.set(part.record, new Map([[part, pin]]));
      else holders.set(part, pin);
    }
    return pin;
  }

  /** The newest `steal` is first in the queue, and it takes all grants that an older one would take. */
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

/** Follows `blockers` from `start` until a wait comes up again, and returns the cycle. Every wait on the way must have a blocker. */
export function cycleFrom(start: LockRequest, blockers: ReadonlyMap<LockRequest, LockRequest>): LockRequest[] {
  const path = new Set<LockRequest>();
  let next = start;
  for (; !path.has(next); next = blockers.get(next) as LockRequest) path.add(next);
  const waits = [...path];
  return waits.slice(waits.indexOf(next));
}
