import type { RenewalAck } from './lease-types.ts';

/** Renewals that wait for a round which starts after their arrival. */
export class RenewalQueue {
  /** In order of arrival. */
  #waiting: RenewalAck[] = [];
  /** The first `#assigned` renewals have a round. `#rounds` has the end position of each round's renewals. */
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

  /** Assigns this round to all renewals without one. Rounds ascend. */
  assign(round: number): void {
    if (!this.hasUnassigned) return;
    this.#assigned = this.#waiting.length;
    this.#rounds.push({ round, end: this.#assigned });
  }

  /** Takes the renewals of `round` and of all earlier rounds. */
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

  /** Rounds in progress no longer count, so all renewals wait for a new one. */
  forgetRounds(): void {
    this.#assigned = 0;
    this.#rounds = [];
  }

  clear(): void {
    this.#waiting = [];
    this.forgetRounds();
  }
}
