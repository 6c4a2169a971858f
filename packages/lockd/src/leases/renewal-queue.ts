import type { RenewalAck } from './lease-types.ts';

/** Session renewals that wait for a heartbeat round, started after their arrival, to confirm this node's leadership. */
export class RenewalQueue {
  /** In order of arrival. */
  #waiting: RenewalAck[] = [];
  /**
   * The first `#assigned` renewals of `#waiting` belong to a heartbeat round. `#rounds` has the position in `#waiting`
   * at which each round's renewals end.
   */
  #assigned = 0;
  #rounds: { readonly round: number; readonly end: number }[] = [];

  get hasUnassigned(): boolean {
    return this.#waiting.length > this.#assigned;
  }

  get size(): number {
    return this.#waiting.length;
  }

  add(renewal: RenewalAck): void {
    this.#waiting.push(renewal);
  }

  /** Assigns the heartbeat round `round` to all renewals that have no round yet. Round numbers must increase. */
  assign(round: number): void {
    if (!this.hasUnassigned) return;
    this.#assigned = this.#waiting.length;
    this.#rounds.push({ round, end: this.#assigned });
  }

  /** Removes and returns the renewals of the heartbeat round `round` and of all earlier rounds. */
  take(round: number): RenewalAck[] {
    let end = 0;
    let rounds = 0;
    for (const assigned of this.#rounds) {
      if (assigned.round > round) break;
      end = assigned.end;
      rounds++;
    }
    if (end === 0) return [];
    const taken = this.#waiting.slice(0, end);
    this.#waiting = this.#waiting.slice(end);
    this.#assigned -= end;
    this.#rounds = this.#rounds.slice(rounds).map((later) => ({ round: later.round, end: later.end - end }));
    return taken;
  }

  /** Discards the heartbeat rounds in progress, so that all renewals wait for a new round. */
  forgetRounds(): void {
    this.#assigned = 0;
    this.#rounds = [];
  }

  clear(): void {
    this.#waiting = [];
    this.forgetRounds();
  }
}
