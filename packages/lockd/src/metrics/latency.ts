import type { Histogram } from './registry.ts';

/** Histogram buckets for disk and network latencies, in seconds. */
export const LATENCY_BUCKETS: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** Time constant of the moving average: a sample that comes this long after the previous one gets a weight of 50%. */
const SMOOTHING_MS = 2000;

/** A latency, as a histogram for `/metrics` and as a moving average for `lockd status`. */
export class Latency {
  readonly histogram: Histogram;
  #averageMs = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(histogram: Histogram) {
    this.histogram = histogram;
  }

  /** The moving average of the recent samples, rounded to microseconds. Null before the first sample. */
  get recentMs(): number | null {
    return Number.isFinite(this.#lastMs) ? Math.round(this.#averageMs * 1000) / 1000 : null;
  }

  record(durationMs: number, nowMs: number): void {
    this.histogram.observe(durationMs / 1000);
    // Weight samples by elapsed time, so that thousands of fast samples do not hide a few slow ones that follow.
    const kept = SMOOTHING_MS / (SMOOTHING_MS + nowMs - this.#lastMs);
    this.#averageMs = kept * this.#averageMs + (1 - kept) * durationMs;
    this.#lastMs = nowMs;
  }
}
