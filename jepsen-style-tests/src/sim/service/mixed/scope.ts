/** The environment in which a program's steps run, and the events that they report. */

import type { HeldLock, HolderInfo, LockClient } from '@lockd/client';
import { type WithUnits, withUnits } from '../../../periods.ts';
import type { FencedAccount } from '../../world/fenced-account.ts';
import type { BatchBook } from './batch-book.ts';
import type { LatchBook } from './latch-book.ts';
import type { RequestOptions } from './options.ts';
import type { ClientOptions, Step } from './program.ts';

/** An SDK client that runs steps of a generated program. */
export interface Actor {
  readonly name: string;
  readonly client: LockClient;
  readonly options: ClientOptions;
  isClosing: boolean;
}

export interface Request {
  readonly actor: Actor;
  /** The lock names as the cluster sees them, including the client's `prefix`. */
  readonly names: readonly string[];
  readonly options: RequestOptions;
  /** The job's key, if the request is for a `once`, cron or scheduled job. */
  readonly key: string | undefined;
  /** The limit of the semaphore, for permits. */
  readonly limit: number | undefined;
  /** Whether the SDK tracks that calls inside the callback hold this lock, which deadlock detection needs. */
  readonly isTracked: boolean;
  /** Whether the request is a candidacy in a leader election. */
  readonly isTerm: boolean;
  /** The locks under which the request is made, innermost first. */
  readonly enclosing: readonly Grant[];
  readonly askedMs: number;
  /** The time by which the request must have been granted or have failed. */
  readonly dueMs: number;
}

/** What the checks of deadlocks need of a request. */
export type Wait = Pick<Request, 'names' | 'options' | 'limit' | 'enclosing'>;

/** A granted lock, under which a generated program runs nested steps. */
export interface Grant {
  readonly request: Request;
  /** The SDK's lock object. Undefined for a Web Lock, and for a keyed lock. */
  readonly lock: HeldLock | undefined;
  /**
   * The lock's token and signal, for any kind of lock. Checks must not read `signal`, because reading it changes how
   * `close()` treats running jobs.
   */
  readonly view: Pick<HeldLock, 'token' | 'signal'>;
  isHeld(): boolean;
  /** The semaphore slots that the grant holds. Empty for a lock. */
  readonly slots: readonly number[];
  /** The lock mode that the program currently relies on. */
  mode: 'exclusive' | 'shared' | 'permit';
  /** Number of upgrades and downgrades that have begun. */
  modeChanges: number;
  /** The balance that a deposit has read under this lock. */
  balance?: number | undefined;
}

/** One execution of the body of a `once`, a `cronJob` or a schedule. */
export interface JobRun {
  readonly grant: Grant;
  readonly key: string;
  readonly keepMs: number;
  /** Whether the job's callback skipped work because its lock was lost or its client closed. */
  isCutShort: boolean;
  /** When the job's callback returned with all its work done. Undefined if it has not. */
  finishedMs: number | undefined;
}

/** Checks what programs observe. A method that finds a broken guarantee throws a `Violation`. */
export interface Witness {
  asked?(request: Request): void;
  /** Called when a lock request stops waiting: it was granted, was refused, or failed with `error`. */
  answered?(request: Request, error?: unknown): void;
  granted(grant: Grant): void;
  upgraded?(grant: Grant, formerToken: number): void;
  /** Called when the steps under a lock have ended, just before the lock is released. */
  left(grant: Grant): void;
  /** Called when a call has rejected after its function threw. */
  threw?(grant: Grant): void;
  /** Called when a leader that has lost its term becomes a candidate again, and when its call settles. */
  campaigning?(request: Request, isCandidate: boolean): void;
  /** Called before and after a call for which the SDK takes a schedule's lock, such as `forgetSchedule`. */
  changingSchedule?(wait: Wait, isPending: boolean): void;
  /** Called when the program reads the lock's abort signal. */
  following?(grant: Grant, signal: AbortSignal): void;
  closing?(actor: Actor, drainMs: number, isForced: boolean): void;
  /** Called when `close()` has ended a watch or an `each`, which it does before the end of its drain. */
  interrupted?(actor: Actor): void;
  jobStarted?(run: JobRun): void;
  /**
   * Called when a job call settles. `ran` is undefined if it rejected with `error`. `run` is undefined if the job never
   * started.
   */
  jobEnded?(job: string, run: JobRun | undefined, ran: boolean | undefined, error: unknown): void;
  /**
   * Called before `client.schedule()` starts a job with this name. From then on, the scheduler may hold the lock of the
   * same name.
   */
  scheduling?(name: string, runsNow: boolean): void;
  tickStarted?(run: JobRun): void;
  tickEnded?(run: JobRun, hasThrown: boolean): void;
  resetting?(job: string): void;
  revoking?(name: string, holder: HolderInfo): void;
  /** Called when a `cronJob` was skipped because of `skipIfRunning`. */
  jobSkipped?(name: string, key: string): void;
  unreserving?(name: string): void;
  settingLimit?(name: string, limit: number): void;
  /** Called when a step has ended, or failed with `error`. */
  stepEnded(actor: Actor, step: Step, error?: unknown): void;
}

/** The environment in which generated programs run: a test cluster, or one client of the simulator. */
export interface Stage {
  readonly witness: Witness;
  readonly latches: LatchBook;
  /** Undefined if the environment generates no calls of `each`. */
  readonly batches?: BatchBook;
  nowMs(): number;
  /** Resolves after `ms`, or when `signal` aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Registers background work that no step awaits. The run fails if the work rejects. */
  spawn(work: Promise<void>): void;
  /** Starts a step in another client, outside of all locks. Undefined if the environment has only one client. */
  startElsewhere?(actor: Actor, step: Step): void;
  /** Starts a step in a new client with the options of `actor`, as a deploy does. */
  startSuccessor?(actor: Actor, step: Step): void;
  /** Returns the fenced account that this lock protects. Undefined if the environment generates no deposits. */
  accountOf?(grant: Grant): FencedAccount;
  /** Ends the run with this error. */
  fail(error: unknown): void;
}

export interface Scope {
  readonly stage: Stage;
  readonly actor: Actor;
  /** The enclosing locks, innermost first. */
  readonly grants: readonly Grant[];
  /** The enclosing `once`, cron or scheduled jobs that await the current step. */
  readonly jobs: readonly JobRun[];
  run(scope: Scope, steps: readonly Step[] | undefined): Promise<void>;
}

/** However short `wait` is, the cluster has this long to respond. */
export const MIN_ANSWER_MS = 1000;

/** The reason with which programs abort their own calls. */
export const CANCELLED: Error = new Error('cancelled by the program');
/** The error that the `throw` step throws. It ends the innermost lock callback. */
export const THROWN: Error = new Error('thrown by the program');

/** The error of a library, such as ofetch or execa, that has the reason of an abort as its `cause`. */
export class LibraryError extends Error {
  constructor(cause: unknown) {
    super('the request of a library has failed', { cause });
  }
}

export function clusterName({ options }: Actor, name: string): string {
  return `${options.prefix ?? ''}${name}`;
}

export function releaseTimeoutMsOf({ options }: Actor): number {
  return options.releaseTimeout ?? 5000;
}

export function jobOf({ names }: Pick<Request, 'names'>, key: string): string {
  return `${names.join()} ${key}`;
}

/**
 * Replaces the numeric `signal` of generated options with an `AbortSignal` that aborts after that many milliseconds,
 * and adds the units.
 */
export function withSignal<Options extends { readonly signal?: number | undefined }>(
  { stage }: Scope,
  { signal: afterMs, ...given }: Options,
): WithUnits<Omit<Options, 'signal'>> & { readonly signal?: AbortSignal } {
  const others = withUnits(given);
  if (afterMs === undefined) return others;
  const controller = new AbortController();
  if (afterMs === 0) controller.abort(CANCELLED);
  else void stage.sleep(afterMs).then(() => controller.abort(CANCELLED));
  return { ...others, signal: controller.signal };
}
