/**
 * The values that generated programs give to each public option. `surface.ts` makes an option that is missing here a
 * compile error. The first value of a list is the one that a failing program shrinks towards.
 */
import type { AcquireLockOptions } from '@lockd/client';

/** An option or member that programs do not use, and why. */
export interface Skipped {
  readonly skipped: string;
}

export function skipped(reason: string): Skipped {
  return { skipped: reason };
}

export type Table = Readonly<Record<string, readonly unknown[] | Skipped>>;

/** One value from each list of a table. */
export type Drawn<Values extends Table> = {
  readonly [Key in keyof Values as Values[Key] extends Skipped
    ? never
    : Key]: Values[Key] extends readonly (infer Value)[] ? Value : never;
};

/** Programs are plain data, so `signal` is the number of milliseconds after which it aborts. */
const SIGNAL = [300, 0, 100, 1500] as const;
const METADATA = [{ host: 'web-1' }] as const;

export const CALL = { timeout: [2000, 100], signal: SIGNAL } as const satisfies Table;

/** `permits` stands for the number of held permits, because every other value is refused. */
export const RELEASE = { ...CALL, permits: ['all'] } as const satisfies Table;

export const WAIT = { wait: [2000, 0, 300, 6000, Number.POSITIVE_INFINITY], signal: SIGNAL } as const satisfies Table;

const REQUEST = {
  ...CALL,
  ...WAIT,
  // Longer than two round trips. Otherwise every grant would end on its way, and an endless wait would never end.
  lease: [1000, 600, 3000],
  maxHold: [1000, 600, 3000],
  metadata: METADATA,
  minHold: [1000, 300, 4000],
  lockDelay: [1000, 4000],
  background: [true],
  steal: [true, 300, 1500],
} as const satisfies Table;

export const ACQUIRE = {
  ...REQUEST,
  mode: ['shared', 'shared', 'exclusive'],
  /** `enclosing` passes the innermost lock, and asks for one of its names. */
  reentrant: ['enclosing', true],
} as const satisfies Table;

export const ACQUIRE_ALL = {
  ...ACQUIRE,
  mode: skipped('several names are always exclusive'),
  reentrant: skipped('refused for several names'),
  steal: skipped('refused for several names'),
} as const satisfies Table;

export const PERMIT = { ...REQUEST, permits: [2, 3], steal: skipped('refused for permits') } as const satisfies Table;

export const JOB = {
  ...ACQUIRE,
  mode: skipped('a job is exclusive'),
  keep: [3_600_000, 2000],
} as const satisfies Table;

export const CRON_JOB = { ...JOB, skipIfRunning: [true] } as const satisfies Table;

export const FORCE = { ...CALL, metadata: METADATA } as const satisfies Table;

export const REVOKE = { ...FORCE, lockDelay: [0, 1000] } as const satisfies Table;

export const KEYED = { ...WAIT, mode: ACQUIRE.mode, metadata: METADATA } as const satisfies Table;

export const CANDIDATE = { signal: SIGNAL, metadata: METADATA } as const satisfies Table;

export const WEB_LOCK = {
  mode: ACQUIRE.mode,
  ifAvailable: [true],
  steal: [true],
  signal: SIGNAL,
} as const satisfies Table;

export const WATCH = { signal: SIGNAL } as const satisfies Table;

export const LIST = { ...CALL, limit: [1, 2], after: ['a'] } as const satisfies Table;

export const CLOSE = { drain: [1000, 0, 300, 8000], force: [true] } as const satisfies Table;

const OF_THE_CLUSTER = skipped('set by the test cluster');
const NO_AUTHENTICATION = skipped('the test cluster has no authentication');
const OF_THE_OBSERVER = skipped('set by the runner, which observes it');

export const SCHEDULE = {
  timeZone: ['Asia/Kathmandu'],
  catchUp: [0],
  onError: OF_THE_OBSERVER,
} as const satisfies Table;

export const CONNECT = {
  sessionTtl: [2000, 4000, 8000],
  onDisconnect: ['release', 'keep'],
  releaseTimeout: [500, 2000],
  awaitRelease: [false],
  requestTimeout: [1000],
  connectTimeout: [30_000],
  background: [true],
  deadlockAfter: [3000, 300],
  maxPending: [2],
  trackHolding: [false, true],
  prefix: ['app:'],
  strict: [true],
  metadata: METADATA,
  identity: [false, true],
  clientName: ['generated'],
  signal: skipped('has no effect on a connected client'),
  onReleaseError: OF_THE_OBSERVER,
  onListenerError: OF_THE_OBSERVER,
  credentials: NO_AUTHENTICATION,
  credentialsFile: NO_AUTHENTICATION,
  tls: NO_AUTHENTICATION,
  secret: NO_AUTHENTICATION,
  clusterId: OF_THE_CLUSTER,
  endpoints: OF_THE_CLUSTER,
  transport: OF_THE_CLUSTER,
  headers: OF_THE_CLUSTER,
  agent: OF_THE_CLUSTER,
  clock: OF_THE_CLUSTER,
  random: OF_THE_CLUSTER,
} as const satisfies Table;

/** The options of a request for a lock, as a program has them. */
export type RequestOptions = Partial<Drawn<typeof ACQUIRE>>;

/** Those options with real signals and locks. */
export type RealOptions<Options> = Omit<Options, 'signal' | 'reentrant'> &
  Pick<AcquireLockOptions, 'signal' | 'reentrant'>;
