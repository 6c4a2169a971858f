import type { Clock } from './clock.ts';
import type { Epoch } from './epoch.ts';

/** Interval of the driver's checks while it is busy, in milliseconds. */
const BUSY_INTERVAL_MS = 50;
/** A gap of at least this many milliseconds between two runs of the event loop counts as a stall. */
const STALL_MIN_MS = 100;
/** An idle member checks within this share of the election timeout, so that a stall of that length delays a check. */
const IDLE_SHARE = 0.7;
const LONGEST_INTERVAL_MS = 1000;

/**
 * How much a driver has to check.
 * - `busy`: it is writing, joining or sending a snapshot, or has no leader.
 * - `idle`: it only exchanges heartbeats.
 * - `alone`: it leads no other member, so nothing happens without a request.
 */
export type Pace = 'busy' | 'idle' | 'alone';

export interface Checks {
  pace(): Pace;
  /** Runs the checks, `delayMs` later than they were due. Returns when they are due again even if nothing happens. */
  run(nowMs: number, delayMs: number): number;
  onStall(): void;
}

/** Runs the driver's checks when they are due, and detects stalls of the event loop by their delay. */
export class StallMonitor {
  readonly #clock: Clock;
  readonly #epoch: Epoch;
  readonly #intervalsMs: Readonly<Record<Pace, number>>;
  readonly #checks: Checks;
  #timer: { readonly pace: Pace; readonly dueMs: number; readonly cancel: () => void } | undefined;
  #lastPollMs: number;
  #lastStall: { readonly lengthMs: number; readonly endedAtMs: number } | undefined;

  constructor(clock: Clock, epoch: Epoch, electionTimeoutMs: number, checks: Checks) {
    this.#clock = clock;
    this.#epoch = epoch;
    const idle = Math.min(Math.floor(IDLE_SHARE * electionTimeoutMs), LONGEST_INTERVAL_MS);
    this.#intervalsMs = { busy: BUSY_INTERVAL_MS, idle, alone: LONGEST_INTERVAL_MS };
    this.#checks = checks;
    this.#lastPollMs = clock.nowMs();
  }

  /** The last stall of the event loop: its length in milliseconds, and when it ended. */
  get lastStall(): { readonly lengthMs: number; readonly endedAtMs: number } | undefined {
    return this.#lastStall;
  }

  /** Runs the checks now and then whenever they are due, until the monitor or the node is stopped. */
  start(): void {
    this.#check(Number.POSITIVE_INFINITY);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Brings the next check forward if the pace has changed. Call this after each turn. */
  followPace(): void {
    const timer = this.#timer;
    if (timer === undefined || timer.pace === 'busy' || timer.pace === this.#checks.pace()) return;
    this.#arm('busy', Math.min(timer.dueMs, this.#clock.nowMs() + BUSY_INTERVAL_MS));
  }

  /** Records that the event loop is running now. If a check is overdue, the gap before this call was a stall. */
  notePoll(nowMs: number): void {
    const lastPollMs = this.#lastPollMs;
    this.#lastPollMs = nowMs;
    if (nowMs - lastPollMs < STALL_MIN_MS) return;
    const { pace, dueMs = lastPollMs } = this.#timer ?? {};
    const provenMs = nowMs - Math.max(lastPollMs, dueMs - BUSY_INTERVAL_MS);
    // Without heartbeats, the event loop may have been idle for the rest of the gap.
    const lengthMs = pace === 'alone' ? provenMs : nowMs - lastPollMs;
    if (provenMs < STALL_MIN_MS) return;
    this.#lastStall = { lengthMs, endedAtMs: nowMs };
    this.#checks.onStall();
  }

  #check(wasDueMs: number): void {
    const nowMs = this.#clock.nowMs();
    this.notePoll(nowMs);
    const pace = this.#checks.pace();
    const dueMs = this.#checks.run(nowMs, Math.max(0, nowMs - wasDueMs));
    this.#arm(pace, Math.max(nowMs + BUSY_INTERVAL_MS, Math.min(dueMs, nowMs + this.#intervalsMs[pace])));
  }

  #arm(pace: Pace, dueMs: number): void {
    this.stop();
    const begun = this.#epoch.current;
    const check = (): void => {
      if (begun === this.#epoch.current) this.#check(dueMs);
    };
    this.#timer = { pace, dueMs, cancel: this.#clock.after(Math.max(0, dueMs - this.#clock.nowMs()), check) };
  }
}
