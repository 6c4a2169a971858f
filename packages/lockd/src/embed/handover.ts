import { type Clock, pause } from '../support/clock.ts';
import type { MachinePhase } from './discovery/local-processes.ts';

/** Interval at which `wait` asks the instance whether it has left the cluster. */
const POLL_MS = 20;

/**
 * Tracks whether this process has asked to leave the cluster, and waits until the machine's vote is handed over. The
 * machine's instance makes the decision, because only the instance knows all processes that share it.
 */
export class Handover {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #register: () => Promise<void>;
  /**
   * Set while this process wants to leave the cluster. Returns false as long as handing over the vote would make the
   * process lose a lock.
   */
  #mayLeave: (() => boolean) | undefined;
  #isLeaving = false;
  /**
   * Whether the instance is staying, leaving or has left, according to its last response since this process asked to
   * leave.
   */
  #phase: MachinePhase | undefined;
  /**
   * The earliest time at which the handover of the vote may have started. Timeouts count from this time, so that
   * `close` does not repeat the wait of `leave`.
   */
  #sinceMs: number | undefined;
  #hasWaited = false;

  /**
   * `register` must send `isLeaving()` to the instance, starting the instance if necessary, and pass the answer to
   * `onAnswer`. It must never reject.
   */
  constructor(clock: Pick<Clock, 'nowMs'>, register: () => Promise<void>) {
    this.#clock = clock;
    this.#register = register;
  }

  /** Whether this process has asked to leave and has waited for the handover, as it should before it exits. */
  get isFinished(): boolean {
    return this.#isLeaving && this.#hasWaited;
  }

  /** Asks to leave. The request takes effect as soon as `mayLeave` returns true. */
  request(mayLeave: () => boolean): void {
    this.#mayLeave = mayLeave;
    void this.#register();
  }

  /** Withdraws the request to leave. */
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

  /**
   * Records the `phase` that the instance has reported to this process. `wasLeaving` is whether the process's request
   * asked to leave. If this process is not registered with an instance, pass `staying`.
   */
  onAnswer(wasLeaving: boolean, phase: MachinePhase): void {
    if (!wasLeaving || !this.#isLeaving) return;
    this.#phase = phase;
    this.#sinceMs = phase === 'staying' ? undefined : (this.#sinceMs ?? this.#clock.nowMs());
  }

  /**
   * Resolves when the instance has left the cluster or stays for another process, after `cancel`, or at the timeout.
   */
  async wait(timeoutMs: () => number): Promise<void> {
    const calledMs = this.#clock.nowMs();
    // An earlier `staying` meant that another process still needed the instance. That process may have exited since, so
    // discard the result and query the instance again.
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
