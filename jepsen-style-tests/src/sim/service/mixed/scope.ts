/** The environment in which a program's steps run, and the events that they report. */
import type { HeldLock, LockClient } from '@lockd/client';
import type { LatchBook } from './latch-book.ts';
import type { RequestOptions } from './options.ts';
import type { ClientOptions, Step } from './program.ts';

/** A client of a program. */
export interface Actor {
  readonly name: string;
  readonly client: LockClient;
  readonly options: ClientOptions;
  isClosing: boolean;
}

export interface Request {
  readonly actor: Actor;
  /** Names as the cluster has them, with the client's prefix. */
  readonly names: readonly string[];
  readonly options: RequestOptions;
  /** The key, for a job. */
  readonly key: string | undefined;
  /** The limit of the semaphore, for permits. */
  readonly limit: number | undefined;
  /** Whether the SDK tells the cluster that calls in the body hold this lock. */
  readonly isTracked: boolean;
  /** Whether it is a candidacy in an election. */
  readonly isTerm: boolean;
  /** The locks under which the request is made, innermost first. */
  readonly enclosing: readonly Grant[];
  readonly askedMs: number;
  /** The wait must be over by then. */
  readonly dueMs: number;
}

/** A lock whose body runs. */
export interface Grant {
  readonly request: Request;
  /** Undefined for a Web Lock or a keyed lock. */
  readonly lock: HeldLock | undefined;
  /** The lock or the Web Lock. Only programs may read its `signal`, because that changes what `close()` does to jobs. */
  readonly view: Pick<HeldLock, 'token' | 'signal'>;
  isHeld(): boolean;
  /** The slots of a permit. */
  readonly slots: readonly number[];
  /** The mode that the program relies on. */
  mode: 'exclusive' | 'shared' | 'permit';
  /** Number of upgrades and downgrades that have begun. */
  modeChanges: number;
}

/** One execution of the body of a `once`, a `cronJob` or a schedule. */
export interface JobRun {
  readonly grant: Grant;
  readonly key: string;
  readonly keepMs: number;
  /** Whether the body left out work because its lock was lost or its client closed. */
  isCutShort: boolean;
  /** When the body returned with all its work done. */
  finishedMs: number | undefined;
}

/** Checks what programs observe. A method that finds a broken guarantee throws a `Violation`. */
export interface Witness {
  asked?(request: Request): void;
  /** The wait has ended, with a lock, a result or `error`. */
  answered?(request: Request, error?: unknown): void;
  granted(grant: Grant): void;
  upgraded?(grant: Grant, formerToken: number): void;
  /** The body under the lock has ended, and the lock is about to be released. */
  left(grant: Grant): void;
  /** The program has read the signal of this lock. */
  following?(grant: Grant, signal: AbortSignal): void;
  closing?(actor: Actor, drainMs: number): void;
  /** `close()` has ended a watch. */
  watchEnded?(actor: Actor): void;
  jobStarted?(run: JobRun): void;
  /** `ran` is undefined if the call rejected with `error`; `run` is undefined if the body never started. */
  jobEnded?(job: string, run: JobRun | undefined, ran: boolean | undefined, error: unknown): void;
  /** A schedule of this name may hold its lock from now on. */
  scheduling?(name: string): void;
  tickStarted?(run: JobRun): void;
  tickEnded?(run: JobRun, hasThrown: boolean): void;
  resetting?(job: string): void;
  revoking?(holder: Pick<HeldLock, 'session' | 'handle'>): void;
  /** A `cronJob` of this name was skipped. */
  jobSkipped?(name: string, key: string): void;
  unreserving?(name: string): void;
  settingLimit?(name: string, limit: number): void;
  /** A step has ended, or failed with `error`. */
  stepEnded(actor: Actor, step: Step, error?: unknown): void;
}

/** The place where programs run: a test cluster, or a client of the simulator. */
export interface Stage {
  readonly witness: Witness;
  readonly latches: LatchBook;
  /** The lowest level that the cluster may have. It decides which deadlocks the cluster detects. */
  readonly level: number;
  nowMs(): number;
  /** Resolves after `ms`, or when `signal` aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Adds work that no step awaits to the work that must end. */
  spawn(work: Promise<void>): void;
  /** Starts a step in the next client, outside of all locks. A stage with one client has none. */
  startElsewhere?(actor: Actor, step: Step): void;
  /** Ends the run with this error. */
  fail(error: unknown): void;
}

export interface Scope {
  readonly stage: Stage;
  readonly actor: Actor;
  /** The enclosing locks, innermost first. */
  readonly grants: readonly Grant[];
  /** The jobs that wait for the present step. */
  readonly jobs: readonly JobRun[];
  run(scope: Scope, steps: readonly Step[] | undefined): Promise<void>;
}

/** The reason with which programs abort their own calls. */
export const CANCELLED: Error = new Error('cancelled by the program');
/** The error that bodies throw. It ends the innermost body. */
export const THROWN: Error = new Error('thrown by the program');

export function clusterName({ options }: Actor, name: string): string {
  return `${options.prefix ?? ''}${name}`;
}

export function jobOf({ names }: Pick<Request, 'names'>, key: string): string {
  return `${names.join()} ${key}`;
}

/** Replaces the `signal` of generated options by a real one. */
export function withSignal<Options extends { readonly signal?: number | undefined }>(
  { stage }: Scope,
  { signal: afterMs, ...others }: Options,
): Omit<Options, 'signal'> & { readonly signal?: AbortSignal } {
  if (afterMs === undefined) return others;
  const controller = new AbortController();
  if (afterMs === 0) controller.abort(CANCELLED);
  else void stage.sleep(afterMs).then(() => controller.abort(CANCELLED));
  return { ...others, signal: controller.signal };
}
