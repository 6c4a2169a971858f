import type { LockdError } from '../errors/errors.ts';
import type { Operation } from '../session/operation.ts';

/** An operation on one acquire of the lock, which `hold` identifies. */
interface OnHold extends Operation {
  readonly hold: object;
}

export interface Change extends OnHold {
  /** The length of the new lease in milliseconds, or the change of the mode. Fixed once the change has started. */
  target: number | 'upgrade' | 'downgrade';
  /** Called before the change is submitted to the session. */
  starting(): void;
  /** Rejects a change that has not started if its lock is lost, and then returns true. */
  failIfLost(): boolean;
}

/** The changes of one property of a lock. */
interface Lane {
  /** The number of changes that are submitted to the session, and have no final response. */
  sentCount: number;
  /** What all of those changes set the property to. */
  target: Change['target'] | undefined;
  readonly waiting: Change[];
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
  readonly #releases: OnHold[] = [];

  constructor(send: (operation: Operation) => void) {
    this.#send = send;
  }

  add(change: Change): void {
    const lane = this.#laneOf(change);
    const conflicts = lane.waiting.length > 0 || (lane.sentCount > 0 && lane.target !== change.target);
    if (conflicts) lane.waiting.push(change);
    else this.#start(lane, change);
  }

  /**
   * Sends a release after the waiting changes of its handle. Their order no longer matters if the release ends the
   * lock, so nothing waits then.
   */
  release(release: OnHold, endsLock: boolean): void {
    if (endsLock)
      for (const lane of [this.#lease, this.#mode])
        for (const change of lane.waiting.splice(0)) this.#start(lane, change);
    this.#releases.push(release);
    this.#sendReleases();
  }

  /** Called when a change has its final response. */
  answered(change: Change): void {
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

  #laneOf({ target }: Change): Lane {
    return typeof target === 'number' ? this.#lease : this.#mode;
  }

  #start(lane: Lane, change: Change): void {
    lane.sentCount++;
    lane.target = change.target;
    change.starting();
    this.#send(change);
  }

  #sendReleases(): void {
    for (const release of this.#releases.splice(0)) {
      const needsHandle = ({ hold }: Change): boolean => hold === release.hold;
      if (this.#lease.waiting.some(needsHandle) || this.#mode.waiting.some(needsHandle)) this.#releases.push(release);
      else this.#send(release);
    }
  }
}
