import { type Clock, pause } from '../support/clock.ts';
import type { MachinePhase } from './discovery/local-processes.ts';

/** Interval at which a waiting call asks the instance whether it has left. */
const POLL_MS = 20;

/**
 * One process's part in the handover of its machine's vote: whether it is leaving, and the wait for the outcome. The
 * instance decides whether the machine leaves, because only it knows all processes.
 */
export class Handover {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #register: () => Promise<void>;
  /** Set by `request`. Returns false while a handover would cost this process a lock. */
  #mayLeave: (() => boolean) | undefined;
  #isLeaving = false;
  /** The instance's last answer to this process as a leaving one. */
  #phase: MachinePhase | undefined;
  /** Since when the machine may have been leaving. Timeouts count from here, so that `close` does not repeat the wait of `leave`. */
  #sinceMs: number | undefined;
  #hasWaited = false;

  /** `register` sends `isLeaving()` to the instance, which it hosts if necessary, and calls `onAnswer`. It never rejects. */
  constructor(clock: Pick<Clock, 'nowMs'>, register: () => Promise<void>) {
    this.#clock = clock;
    this.#register = register;
  }

  /** Whether the process has left as the application must before it exits. */
  get isFinished(): boolean {
    return this.#isLeaving && this.#hasWaited;
  }

  /** The process is leaving from the first moment at which `mayLeave` returns true. */
  request(mayLeave: () => boolean): void {
    this.#mayLeave = mayLeave;
    void this.#register();
  }

  /** The process stays after all. */
  cancel(): void {
    if (this.#mayLeave === undefined) return;
    this.#mayLeave = this.#phase = this.#sinceMs = undefined;
    this.#isLeaving = this.#hasWaited = false;
    void this.#register();
  }

  isLeaving(): boolean {
    if (!this.#isLeaving && this.#mayLeave?.() === true) {
      this.#isLeaving = true;
      this.#sinceMs = this.#clock.nowMs();
    }
    return this.#isLeaving;
  }

  /** `wasLeaving` is what the process had sent. If it has no part in the instance's decision, `phase` is `staying`. */
  onAnswer(wasLeaving: boolean, phase: MachinePhase): void {
    if (!wasLeaving || !this.#isLeaving) return;
    this.#phase = phase;
    this.#sinceMs = phase === 'staying' ? undefined : (this.#sinceMs ?? this.#clock.nowMs());
  }

  /** Resolves when the machine has left, when it stays for another process, after `cancel`, or at the timeout. */
  async wait(timeoutMs: () => number): Promise<void> {
    const calledMs = this.#clock.nowMs();
    // The process for which the machine stayed may be gone by now.
    if (this.#phase === 'staying') this.#phase = undefined;
    const isOver = (): boolean =>
      this.#mayLeave === undefined ||
      this.#phase === 'staying' ||
      this.#phase === 'left' ||
      this.#clock.nowMs() >= Math.min(calledMs, this.#sinceMs ?? calledMs) + timeoutMs();
    while (!isOver()) {
      const paused = pause(POLL_MS);
      await Promise.race([this.#register(), paused]);
      if (!isOver()) await paused;
    }
    this.#hasWaited = true;
  }
}
