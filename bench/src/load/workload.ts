import type { HistogramData } from '../measure/histogram.ts';

/**
 * A task for the load generator. Durations are in milliseconds. All lock names begin with `prefix`, so that two runs do
 * not use the same locks.
 */
export type Workload =
  | CyclesWorkload
  | {
      /** All workers compete for one lock. Each worker requests the lock again as soon as it has released it. */
      readonly type: 'contended';
      readonly prefix: string;
      readonly workers: number;
      readonly warmUpMs: number;
      readonly measureMs: number;
    }
  | {
      /** Acquires and releases locks until a `finish` request, and measures the longest time without any grant. */
      readonly type: 'watch-gaps';
      readonly prefix: string;
      readonly workers: number;
      /** How long a worker waits for a lock before it tries another name. */
      readonly timeoutMs: number;
    }
  | {
      /**
       * Acquires `count` different locks, and holds them until the `release-all` workload runs or the process exits.
       */
      readonly type: 'hold';
      readonly prefix: string;
      readonly count: number;
      readonly inFlight: number;
    }
  | { readonly type: 'release-all'; readonly inFlight: number };

/** A workload in which each worker repeatedly acquires and releases its own locks. One such pair is a cycle. */
export interface CyclesWorkload {
  readonly type: 'cycles';
  readonly prefix: string;
  readonly workers: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
  /**
   * If set, this many acquire-release cycles start per second regardless of response times (open loop), and latency
   * counts from the scheduled start. Otherwise each worker starts a cycle when its previous cycle ends (closed loop).
   */
  readonly ratePerSecond?: number;
  /** The minimum time between the starts of a worker's acquire-release cycles. Ignored if `ratePerSecond` is set. */
  readonly intervalMs?: number;
  /** How many lock names each worker rotates through. Default 8. With `ratePerSecond`, each acquire uses a new name. */
  readonly namesPerWorker?: number;
  /** The measurement lasts until this many cycles have completed or failed. Ignored if `ratePerSecond` is set. */
  readonly minCycles?: number;
  /** The row of `CALLS` that replaces the driver's `withLock`, and the address of that row's server. */
  readonly call?: { readonly name: string; readonly address: string };
}

export interface WorkloadResult {
  /**
   * How many acquire-release cycles completed during the measurement. The `contended` workload counts grants instead,
   * and the `hold` workload counts acquired locks.
   */
  readonly cycles: number;
  readonly seconds: number;
  /**
   * Latencies in microseconds of the acquires that started during the measurement, even if they ended later. For a
   * `SectionDriver`, the latency includes the release.
   */
  readonly acquire: HistogramData;
  /** Only for `contended`: the time from the call of release to the next grant, in microseconds. */
  readonly handOff?: HistogramData;
  /** Only for `contended`: the number of grants of each worker. */
  readonly grantsByWorker?: readonly number[];
  /** How often requests failed, by code or message. */
  readonly errors: Readonly<Record<string, number>>;
}

/** The statistics of a `GapMonitor` since its last `mark()` call. */
export interface GapReport {
  /** The longest time between two grants, or since the last grant if that is longer. */
  readonly longestGapMs: number;
  readonly msSinceLastGrant: number;
  readonly grants: number;
  readonly errors: Readonly<Record<string, number>>;
}
