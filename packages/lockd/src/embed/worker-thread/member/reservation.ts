import type { Connection } from '../../../gateway/connection.ts';
import type { Clock } from '../../../support/clock.ts';
import { RESERVATION_MS } from '../../discovery/protocol.ts';

const STEP_MS = RESERVATION_MS / 10;

/**
 * The reservation of an instance by one run of `lockd init`. It outlasts a blocked thread, because loading a large lock
 * table blocks it. A freeze looks the same, but the command may then have given up: see `confirm`.
 */
export class Reservation {
  readonly connection: Connection;
  readonly #clock: Pick<Clock, 'after' | 'nowMs' | 'wallMs'>;
  #renewedMs: number;
  /** The monotonic clock of a suspended machine may stand still. */
  #renewedWallMs: number;
  /** A renewal that is read before this time may have waited in the socket since before a freeze. */
  #backlogUntilMs = Number.NEGATIVE_INFINITY;
  #cancelExpiry: () => void = () => {};
  #hasEnded = false;
  readonly #waiters: (() => void)[] = [];

  /** Cuts the connection when the reservation expires. The caller must call `end` when the connection has closed. */
  constructor(connection: Connection, clock: Pick<Clock, 'after' | 'nowMs' | 'wallMs'>) {
    this.connection = connection;
    this.#clock = clock;
    this.#renewedMs = clock.nowMs();
    this.#renewedWallMs = clock.wallMs();
    this.#expireAfter(RESERVATION_MS);
  }

  renew(): void {
    const nowMs = this.#clock.nowMs();
    if (this.#isOverdue) this.#backlogUntilMs = nowMs + STEP_MS;
    this.#renewedMs = nowMs;
    this.#renewedWallMs = this.#clock.wallMs();
    this.#cancelExpiry();
    this.#expireAfter(RESERVATION_MS);
    this.#wake();
  }

  end(): void {
    this.#hasEnded = true;
    this.#cancelExpiry();
    this.#wake();
  }

  /**
   * Resolves to whether the command is still running. If the thread was blocked for longer than a reservation lasts,
   * this waits for a renewal that was sent afterwards, or for the end of the reservation.
   */
  async confirm(): Promise<boolean> {
    while (!this.#hasEnded && (this.#isOverdue || this.#renewedMs < this.#backlogUntilMs))
      await new Promise<void>((resolve) => this.#waiters.push(resolve));
    return !this.#hasEnded;
  }

  get #isOverdue(): boolean {
    const clock = this.#clock;
    return Math.max(clock.nowMs() - this.#renewedMs, clock.wallMs() - this.#renewedWallMs) >= RESERVATION_MS;
  }

  /**
   * Counts down in steps, so that a blocked thread costs only one. A single timer would fire before the waiting renewal
   * is read.
   */
  #expireAfter(restMs: number): void {
    this.#cancelExpiry = this.#clock.after(STEP_MS, () =>
      restMs > STEP_MS ? this.#expireAfter(restMs - STEP_MS) : this.connection.cut(),
    );
  }

  #wake(): void {
    for (const resolve of this.#waiters.splice(0)) resolve();
  }
}
