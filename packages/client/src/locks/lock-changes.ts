import type { LockdError } from '../errors/errors.ts';
import type { Operation } from '../session/operation.ts';
import type { HoldOperation, Release } from './hold-operations.ts';

/** The changes of one property of a lock. */
interface Lane {
  /** The number of changes that are submitted to the session, and have no final response. */
  sentCount: number;
  /** What all of those changes set the property to. */
  target: HoldOperation['target'] | undefined;
  readonly waiting: HoldOperation[];
}

/**
 * Makes the changes of one lock take effect in call order. The log can have a session's operations in any order, so
 * changes that set the lease, or the mode, to different values are never in flight together.
 */
export class LockChanges {
  readonly #send: (operation: Operation) => void;
  readonly #lease: Lane = { sentCount: 0, target: undefined, waiting: [] };
  readonly #mode: Lane = { sentCount: 0, target: undefined, waiting: [] };
  /** The releases whose handle a waiting change still needs. */
  readonly #releases: Release[] = [];

  constructor(send: (operation: Operation) => void) {
    this.#send = send;
  }

  add(change: HoldOperation): void {
    const lane = this.#laneOf(change);
    const conflicts = lane.waiting.length > 0 || (lane.sentCount > 0 && lane.target !== change.target);
    if (conflicts) lane.waiting.push(change);
    else this.#start(lane, change);
  }

  /**
   * Sends a release after the waiting changes of its handle. Their order no longer matters if the release ends the
   * lock, so nothing waits then.
   */
  release(release: Release, endsLock: boolean): void {
    if (endsLock)
      for (const lane of [this.#lease, this.#mode])
        for (const change of lane.waiting.splice(0)) this.#start(lane, change);
    this.#releases.push(release);
    this.#sendReleases();
  }

  /** Called when a change has its final response. */
  answered(change: HoldOperation): void {
    const lane = this.#laneOf(change);
    if (--lane.sentCount > 0) return;
    // The check can run abort listeners, whose calls must find the waiting changes in place.
    const lost = new Set(lane.waiting.filter((next) => next.failIfLost()));
    const waiting = lane.waiting.splice(0).filter((next) => !lost.has(next));
    // Only the newest extend decides the lease. With its length, all of them can be sent together, so that extends of
    // varying lengths build no backlog.
    const newest = lane === this.#lease ? waiting.at(-1) : undefined;
    for (const next of waiting) {
      next.target = newest?.target ?? next.target;
      this.add(next);
    }
    this.#sendReleases();
  }

  /** Called when the session has ended. */
  abandoned(error: LockdError): void {
    const unsent = [...this.#lease.waiting.splice(0), ...this.#mode.waiting.splice(0), ...this.#releases.splice(0)];
    for (const operation of unsent) operation.abandoned(error);
  }

  #laneOf({ target }: HoldOperation): Lane {
    return typeof target === 'number' ? this.#lease : this.#mode;
  }

  #start(lane: Lane, change: HoldOperation): void {
    lane.sentCount++;
    lane.target = change.target;
    change.starting();
    this.#send(change);
  }

  #sendReleases(): void {
    for (const release of this.#releases.splice(0)) {
      const needsHandle = ({ hold }: HoldOperation): boolean => hold === release.hold;
      if (this.#lease.waiting.some(needsHandle) || this.#mode.waiting.some(needsHandle)) this.#releases.push(release);
      else this.#send(release);
    }
  }
}
