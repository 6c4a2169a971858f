import type { Connector } from '../connection/connector.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { warn } from '../warnings/warn.ts';

/** Much longer than a failover, which `connectTimeout` need not be. */
const OUTAGE_SECONDS = 10;
const SECOND_MS = 1000;

/** Warns once if a lost session is not replaced, because an election or a schedule has no call that would fail. */
export class OutageWarning {
  readonly #timers: TimerQueue;
  readonly #connector: Connector;
  #cancelTimer: (() => void) | undefined;

  constructor(timers: TimerQueue, connector: Connector) {
    this.#timers = timers;
    this.#connector = connector;
  }

  start(): void {
    this.cancel();
    this.#countDown(OUTAGE_SECONDS);
  }

  cancel(): void {
    this.#cancelTimer?.();
  }

  /** Skips each second that ends late, because a paused process could not have opened a session. */
  #countDown(seconds: number): void {
    const lateMs = this.#timers.now().monotonicMs + 2 * SECOND_MS;
    this.#cancelTimer = this.#timers.warningClock.after(SECOND_MS, () => {
      const left = this.#timers.now().monotonicMs < lateMs ? seconds - 1 : seconds;
      if (left > 0) this.#countDown(left);
      else this.#warn();
    });
  }

  #warn(): void {
    const { authFailure, outage } = this.#connector;
    warn(
      authFailure === undefined ? 'LOCKD_NO_QUORUM' : 'LOCKD_UNAUTHORIZED',
      `the session was lost, and no new one has opened for ${OUTAGE_SECONDS} s: ${outage}. The client keeps trying.`,
      { clock: this.#timers.warningClock },
    );
  }
}
