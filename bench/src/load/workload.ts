import type { HistogramData } from '../measure/histogram.ts';

/**
 * What the load generator does. Durations are in milliseconds. All names begin with `prefix`, so that two runs do not
 * use the same names.
 */
export type Workload =
  | CyclesWorkload
  | {
      /** `workers` take turns at one name. Each asks again as soon as it has released the lock. */
      readonly type: 'contended';
      readonly prefix: string;
      readonly workers: number;
      readonly warmUpMs: number;
      readonly measureMs: number;
    }
  | {
      /**
       * Runs cycles until `finish`, and measures the longest time in which no worker was granted anything (see
       * `report`).
       */
      readonly type: 'watch-gaps';
      readonly prefix: string;
      readonly workers: number;
      /** How long a worker waits for a lock before it tries another name. */
      readonly timeoutMs: number;
    }
  | {
      /** Takes `count` different names and keeps them until `release-all` or the end of the process. */
      readonly type: 'hold';
      readonly prefix: string;
      readonly count: number;
      readonly inFlight: number;
    }
  | { readonly type: 'release-all'; readonly inFlight: number }
  | {
      /**
       * Takes one name and lets `count` requests wait for it. Resolves after the service has had time to queue them.
       */
      readonly type: 'queue';
      readonly prefix: string;
      readonly count: number;
    }
  | {
      /**
       * Only for lockd: opens more sessions, over as few connections as the protocol allows. Nobody renews them, so
       * they need a long TTL.
       */
      readonly type: 'open-sessions';
      readonly endpoints: readonly string[];
      readonly count: number;
      readonly ttlMs: number;
    }
  | {
      /** Renews all sessions of `open-sessions` as fast as the answers come. */
      readonly type: 'renew-sessions';
      readonly warmUpMs: number;
      readonly measureMs: number;
    };

/** Workers acquire and release locks. Each worker has its own names. */
export interface CyclesWorkload {
  readonly type: 'cycles';
  readonly prefix: string;
  readonly workers: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
  /**
   * With a rate (open loop): this many cycles begin each second, however slow the answers are. The latency counts from
   * the planned instant. Without a rate (closed loop): each worker begins a cycle when its last one has ended, and the
   * latency is the time of one request.
   */
  readonly ratePerSecond?: number;
  /** In the closed loop, a worker begins a cycle at most this often. */
  readonly intervalMs?: number;
  /** How many names a worker uses in turn. Default 8. In the open loop each cycle has its own name. */
  readonly namesPerWorker?: number;
}

export interface WorkloadResult {
  /** How many cycles ended within the measured time. For `contended` it counts grants, and for `hold` locks. */
  readonly cycles: number;
  readonly seconds: number;
  /** Latency of each acquire that began within the measured time, even if it ended later, in microseconds. For a `SectionDriver`, that of the whole call. */
  readonly acquire: HistogramData;
  /** Only for `contended`: the time from the call of release to the next grant, in microseconds. */
  readonly handOff?: HistogramData;
  /** Only for `contended`: the number of grants of each worker. */
  readonly grantsByWorker?: readonly number[];
  /** How often requests failed, by code or message. */
  readonly errors: Readonly<Record<string, number>>;
}

/** What `watch-gaps` has measured since the last mark. */
export interface GapReport {
  /** The longest time between two grants. The gap that is still open counts too. */
  readonly longestGapMs: number;
  readonly msSinceLastGrant: number;
  readonly grants: number;
  readonly errors: Readonly<Record<string, number>>;
}
