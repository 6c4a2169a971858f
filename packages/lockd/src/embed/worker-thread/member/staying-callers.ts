import { HANDOVER_MS, TOGETHER_MS } from '../../../cluster/timing.ts';
import type { Clock } from '../../../support/clock.ts';

interface Call {
  readonly atMs: number;
  readonly connection: { readonly isClosed: boolean };
}

/**
 * Tracks which callers of this instance stay while it leaves. A spare instance is in no configuration, so only its
 * calls show that it could take a vote.
 */
export class StayingCallers {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** The last call from each client URL, the oldest first. */
  readonly #calls = new Map<string, Call>();
  #members: readonly string[] = [];
  #leavingSinceMs = Number.POSITIVE_INFINITY;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /** The calls of `members` do not count, because they may be older than what their peer links announce. */
  onLeaving(members: readonly string[]): void {
    this.#members = members;
    this.#leavingSinceMs = this.#clock.nowMs();
  }

  onCall(client: string, connection: Call['connection'], isStaying: boolean): void {
    const atMs = this.#clock.nowMs();
    this.#calls.delete(client);
    if (isStaying) this.#calls.set(client, { atMs, connection });
    for (const [caller, call] of this.#calls) {
      if (atMs - call.atMs < HANDOVER_MS) break;
      this.#calls.delete(caller);
    }
  }

  /**
   * Returns the client URLs of the callers that stay. A connection closes when its caller exits, but also when a
   * request times out. So a caller that has outlasted the signals counts even without its connection.
   */
  list(): string[] {
    const nowMs = this.#clock.nowMs();
    const stays = ({ atMs, connection }: Call): boolean =>
      nowMs - atMs < HANDOVER_MS && (!connection.isClosed || atMs - this.#leavingSinceMs >= TOGETHER_MS);
    return [...this.#calls].flatMap(([client, call]) => (stays(call) && !this.#members.includes(client) ? client : []));
  }
}
