import { listedCountOf, ROLE_METADATA } from '@lockd/client/protocol';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import { markOf } from '../lock-table/state/marks.ts';
import type { Clock } from '../support/clock.ts';

/** A spread that was stopped for good causes a warning for this long. */
const KEPT_MS = 86_400_000;
const MAX_SPREADS = 1000;

export interface Departure {
  readonly listed: number;
  readonly leftAt: number;
}

/** Remembers when a member last left each spread, because the lock table has no trace of a spread without members. */
export class LeftSpreads {
  readonly #clock: Pick<Clock, 'wallMs'>;
  /** Earliest first. */
  readonly #departures = new Map<string, Departure>();

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock;
  }

  holdEnded(request: LockRequest): void {
    const mark = markOf(request, ROLE_METADATA.member);
    if (mark === undefined) return;
    const departures = this.#departures;
    departures.delete(request.name);
    departures.set(request.name, { listed: listedCountOf([mark]) ?? 0, leftAt: this.#clock.wallMs() });
    if (departures.size > MAX_SPREADS) departures.delete(departures.keys().next().value as string);
  }

  /** By the name of the spread, which may still have members. */
  recent(): ReadonlyMap<string, Departure> {
    const since = this.#clock.wallMs() - KEPT_MS;
    return new Map(this.#departures.entries().filter(([, { leftAt }]) => leftAt > since));
  }
}
