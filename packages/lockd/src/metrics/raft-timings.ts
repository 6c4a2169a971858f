import type { RaftStatus } from '@lockd/raft';
import type { DriverObserver } from '@lockd/raft/node';
import { type Clock, preciseMs } from '../support/clock.ts';
import { LATENCY_BUCKETS, Latency } from './latency.ts';
import type { Counter, Histogram, MetricsRegistry } from './registry.ts';

/** Maximum number of uncommitted batches whose commit latency is tracked. Further entries join the last batch. */
const BATCHES_MAX = 1024;

/** Measures log writes, commits, leader changes and the delay of the event loop. */
export class RaftTimings implements DriverObserver {
  readonly sync: Latency;
  readonly eventLoop: Latency;
  readonly #commit: Histogram;
  readonly #leaderChanges: Counter;
  readonly #clock: Clock;
  #writeBeganMs = 0;
  /** The last term in which this node knew a leader, or 0 if there was none. */
  #term = 0;
  /**
   * A ring buffer of the leader's uncommitted batches, from `#head` to `#tail`. The two arrays have each batch's last
   * index and the time at which it was appended.
   */
  readonly #lastIndexes = new Float64Array(BATCHES_MAX);
  readonly #appendedMs = new Float64Array(BATCHES_MAX);
  #head = 0;
  #tail = 0;
  #appended = 0;
  #committed = 0;
  #isLeader = false;

  constructor(metrics: MetricsRegistry, clock: Clock) {
    this.#clock = clock;
    this.sync = new Latency(
      metrics.histogram('lockd_log_sync_seconds', 'Duration of a write to the Raft log, with fsync.', LATENCY_BUCKETS),
    );
    this.#commit = metrics.histogram(
      'lockd_commit_seconds',
      'Time from when this leader appended an entry until a quorum had stored it.',
      LATENCY_BUCKETS,
    );
    this.eventLoop = new Latency(
      metrics.histogram(
        'lockd_event_loop_delay_seconds',
        "Delay of a timer in the node's event loop, sampled every 50 ms while the node writes, and at least once a second.",
        LATENCY_BUCKETS.filter((bound) => bound > 0.001),
      ),
    );
    this.#leaderChanges = metrics.counter(
      'lockd_leader_changes_total',
      'Leader elections that this node has seen, excluding the first leader since it started.',
    );
  }

  writeBegan(): void {
    this.#writeBeganMs = preciseMs(this.#clock);
  }

  writeEnded(): void {
    const nowMs = preciseMs(this.#clock);
    this.sync.record(nowMs - this.#writeBeganMs, nowMs);
  }

  timerFired(delayMs: number, nowMs: number): void {
    this.eventLoop.record(delayMs, nowMs);
  }

  /** Call this when the role, term or leader has changed. */
  onStatus({ role, term, leader, lastIndex }: RaftStatus): void {
    this.#isLeader = role === 'leader';
    if (leader === undefined || term === this.#term) return;
    if (this.#term > 0) this.#leaderChanges.add();
    this.#term = term;
    // Stop timing the uncommitted entries of earlier terms, because the new leader may have replaced them.
    this.#head = this.#tail;
    this.#appended = lastIndex;
    this.#committed = lastIndex;
  }

  /** Returns the start time of a turn, for `endTurn`. Returns 0 unless this node is the leader. */
  beginTurn(): number {
    return this.#isLeader ? preciseMs(this.#clock) : 0;
  }

  /**
   * Records commit latencies. Call it after each turn, and before `onStatus`. `beganMs` is the start of the turn, so
   * the latencies exclude the time to apply entries.
   */
  endTurn(driver: { status(): RaftStatus }, beganMs: number): void {
    if (!this.#isLeader) return;
    const { lastIndex, commitIndex, term } = driver.status();
    if (term !== this.#term) return;
    if (lastIndex > this.#appended) {
      if (this.#tail - this.#head < BATCHES_MAX) this.#appendedMs[this.#tail++ % BATCHES_MAX] = beganMs;
      this.#lastIndexes[(this.#tail - 1) % BATCHES_MAX] = lastIndex;
      this.#appended = lastIndex;
    }
    while (this.#committed < commitIndex && this.#head < this.#tail) {
      const at = this.#head % BATCHES_MAX;
      const upTo = Math.min(commitIndex, this.#lastIndexes[at] as number);
      this.#commit.observe((beganMs - (this.#appendedMs[at] as number)) / 1000, upTo - this.#committed);
      this.#committed = upTo;
      if (upTo === this.#lastIndexes[at]) this.#head++;
    }
  }
}
