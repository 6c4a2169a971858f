/** Code shared by all steps of generated programs that acquire a lock. */
import type { HeldLock, OnceResult, Tick, WebLock } from '@lockd/client';
import type { RealOptions, RequestOptions } from './options.ts';
import type { Step } from './program.ts';
import {
  clusterName,
  type Grant,
  type JobRun,
  jobOf,
  MIN_ANSWER_MS,
  type Request,
  type Scope,
  withSignal,
} from './scope.ts';

const DEFAULT_WAIT_MS = 30_000;
const DEFAULT_REQUEST_TIMEOUT_MS = 10_000;
/**
 * How long after its timeout a lock request may still be pending, because the SDK waits this long for the cluster to
 * confirm the cancellation. The SDK's leader election pauses for the same time.
 */
const LATE_MS = 1000;
/**
 * A wait without a timeout is aborted after this time if it could be part of a deadlock that the cluster cannot detect.
 */
const GIVE_UP_MS = 6000;

export interface LockStep<Options> {
  readonly options?: Options;
  readonly key?: string;
  /** How long the lock's callback sleeps before its nested steps, and again after them. */
  readonly workMs: number;
  /**
   * Whether the callback releases the enclosing lock after its nested steps, and continues under its own lock alone.
   */
  readonly handOver?: boolean;
  /** Whether the sleeps of `workMs` end early when the lock's signal aborts. */
  readonly heedsSignal?: boolean;
  readonly body?: readonly Step[];
}

export interface Wanted {
  readonly names: readonly string[];
  /**
   * The kind of API. `body`: the SDK runs a callback, as in `withLock()`. `bare`: the program releases the lock itself.
   */
  readonly style: 'body' | 'bare' | 'web' | 'keyed';
  /** The limit of the semaphore, for permits. */
  readonly limit?: number;
  /** Whether the call has no timeout unless the `wait` option is given. */
  readonly isEndless?: boolean;
  readonly isTerm?: boolean;
  /** Whether a leader becomes a candidate again after its function has thrown. */
  readonly outlivesErrors?: boolean;
  /**
   * The earliest time at which the lock can have been requested. Set only if the SDK may have sent the request before
   * this step began, as it does for a scheduled job.
   */
  readonly askedMs?: number;
  /** Wraps the lock's callback. `run(jobs)` runs the nested steps as part of the given `once` or cron jobs. */
  readonly around?: (grant: Grant, run: (jobs: readonly JobRun[]) => Promise<void>) => Promise<void>;
}

export interface Prepared<Options> {
  /**
   * The lock name to pass to the SDK. For a re-entry it is a name of the enclosing lock, not necessarily the generated
   * one.
   */
  readonly name: string;
  readonly options: RealOptions<Options>;
  readonly body: (lock: HeldLock | WebLock | KeyedView) => Promise<void>;
}

/** A keyed lock as seen by a generated program, which must track the lease's validity itself. */
export interface KeyedView extends Pick<HeldLock, 'token' | 'signal'> {
  readonly slots: readonly number[];
  isValid(): boolean;
}

/**
 * Requests a lock with `call`, runs the nested steps of `step` under it, and reports both to the checker
 * (`stage.witness`).
 */
export async function underLock<Options extends RequestOptions, Result>(
  scope: Scope,
  step: LockStep<Options>,
  wanted: Wanted,
  call: (prepared: Prepared<Options>) => Promise<Result>,
): Promise<Result> {
  const { stage, actor } = scope;
  const outer = step.options?.reentrant === 'enclosing' ? scope.grants[0]?.lock : undefined;
  const ownNames =
    outer === undefined ? wanted.names : [outer.names.find((each) => each === wanted.names[0]) ?? outer.name];
  const names = ownNames.map((name) => clusterName(actor, wanted.style === 'web' ? `web-locks:${name}` : name));
  const options = validOptions(scope, step.options ?? ({} as Options), wanted);
  const request: Request = {
    actor,
    names,
    options,
    key: step.key,
    limit: wanted.limit,
    isTracked: wanted.style === 'body' && actor.options.asInBrowser !== true,
    isTerm: wanted.isTerm === true,
    enclosing: scope.grants,
    askedMs: wanted.askedMs ?? stage.nowMs(),
    dueMs: stage.nowMs() + longestWaitMs(scope, options, wanted) + LATE_MS,
  };
  let isAnswered = false;
  let isSettled = false;
  let hasLostTerm = false;
  let failed: Grant | undefined;
  const answer = (error?: unknown): void => {
    if (isAnswered) return;
    isAnswered = true;
    stage.witness.answered?.(request, error);
  };
  const body = async (view: HeldLock | WebLock | KeyedView): Promise<void> => {
    const lock = 'held' in view ? view : undefined;
    const grant: Grant = {
      request,
      lock,
      view,
      // A Web Lock has no `held` property. Treat it as held until the promise of `request()` settles, because that
      // promise rejects when the lock is lost.
      isHeld: () => ('isValid' in view ? view.isValid() : (lock?.held ?? !isSettled)),
      slots: 'slots' in view ? view.slots : [],
      mode: wanted.limit === undefined ? (options.mode ?? 'exclusive') : 'permit',
      modeChanges: 0,
    };
    const run = async (jobs: readonly JobRun[]): Promise<void> => {
      const inner = { ...scope, grants: [grant, ...scope.grants], jobs };
      const work = async (): Promise<void> => {
        if (step.workMs === 0) return;
        if (step.heedsSignal === true)
          await scope.run(inner, [{ call: 'follow', up: 0, ms: step.workMs, until: 'signal' }]);
        else await stage.sleep(step.workMs);
      };
      await work();
      await scope.run(inner, step.body);
      if (step.handOver === true && scope.grants.length > 0) await scope.run(scope, [{ call: 'release', up: 0 }]);
      await work();
    };
    try {
      answer();
      stage.witness.granted(grant);
    } catch (violation) {
      // Fail the run directly. If the violation were thrown, the SDK might replace it with an error about the lost
      // lock.
      stage.fail(violation);
    }
    try {
      await (wanted.around?.(grant, run) ?? run(scope.jobs));
    } catch (error) {
      failed = grant;
      throw error;
    } finally {
      hasLostTerm = request.isTerm && (lock?.state === 'lost' || (failed === grant && wanted.outlivesErrors === true));
      if (hasLostTerm) stage.witness.campaigning?.(request, true);
      try {
        stage.witness.left(grant);
      } catch (violation) {
        stage.fail(violation);
      }
    }
  };
  const { reentrant, ...others } = withSignal(scope, options);
  const real = { ...others, ...(reentrant !== undefined && { reentrant: outer }) };
  stage.witness.asked?.(request);
  try {
    const result = await call({ name: ownNames[0] as string, options: real as unknown as RealOptions<Options>, body });
    answer();
    return result;
  } catch (error) {
    answer(error);
    // The call of a tick settles before the SDK has seen its error.
    if (failed !== undefined && wanted.askedMs === undefined) stage.witness.threw?.(failed);
    throw error;
  } finally {
    isSettled = true;
    if (hasLostTerm) stage.witness.campaigning?.(request, false);
  }
}

/** Runs a `once` or a `cronJob`, and reports to the checker (`stage.witness`) whether its body did all its work. */
export async function asJob<Options extends RequestOptions & { readonly keep?: number }>(
  scope: Scope,
  step: LockStep<Options> & { readonly name: string; readonly key: string },
  isEndless: boolean,
  call: (prepared: Prepared<Options>) => Promise<OnceResult<void>>,
): Promise<void> {
  const { stage, actor } = scope;
  let run: JobRun | undefined;
  let ran: boolean | undefined;
  let failure: unknown;
  let name = '';
  const around: Wanted['around'] = async (grant, runSteps) => {
    const keepMs = step.options?.keep ?? Number.POSITIVE_INFINITY;
    run = { grant, key: step.key, keepMs, isCutShort: false, finishedMs: undefined };
    try {
      stage.witness.jobStarted?.(run);
    } catch (violation) {
      stage.fail(violation);
    }
    await runSteps([run, ...scope.jobs]);
    if (!run.isCutShort) run.finishedMs = stage.nowMs();
  };
  try {
    const result = await underLock(
      scope,
      step,
      { names: [step.name], style: 'body', isEndless, around },
      (prepared) => {
        name = clusterName(actor, prepared.name);
        return call(prepared);
      },
    );
    if (!result.ran && result.skipped === true) stage.witness.jobSkipped?.(name, step.key);
    else ran = result.ran;
  } catch (error) {
    failure = error;
    throw error;
  } finally {
    stage.witness.jobEnded?.(jobOf({ names: [name] }, step.key), run, ran, failure);
  }
}

/** Returns the callback for `client.schedule()`. It runs the nested steps of `step` outside the locks of the caller. */
export function asTick(
  caller: Scope,
  step: Omit<LockStep<never>, 'options'> & { readonly name: string },
  maxHold: RequestOptions['maxHold'],
): (tick: Tick) => Promise<void> {
  const { stage } = caller;
  const askedMs = stage.nowMs();
  return (tick) => {
    const key = tick.scheduledAt.toISOString();
    const around: Wanted['around'] = async (grant, runSteps) => {
      const run: JobRun = { grant, key, keepMs: Number.POSITIVE_INFINITY, isCutShort: false, finishedMs: undefined };
      try {
        stage.witness.tickStarted?.(run);
        stage.batches?.tickStarted(grant.request.names[0] as string, key);
      } catch (violation) {
        stage.fail(violation);
      }
      try {
        await runSteps([run]);
        stage.witness.tickEnded?.(run, false);
      } catch (error) {
        stage.witness.tickEnded?.(run, true);
        throw error;
      }
    };
    const wanted: Wanted = { names: [step.name], style: 'body', askedMs, around };
    const running = underLock(
      { ...caller, grants: [], jobs: [] },
      { ...step, key, options: maxHold === undefined ? {} : { maxHold } },
      wanted,
      ({ body }) => body(tick),
    );
    // The SDK stops waiting for a function that outlasts its `maxHold`, but its remaining steps must be checked too.
    stage.spawn(running.catch(() => {}));
    return running;
  };
}

/**
 * Returns the generated options without the combinations that the SDK documents as invalid. Also limits waits that
 * could otherwise last forever.
 */
function validOptions<Options extends RequestOptions>(scope: Scope, given: Options, wanted: Wanted): Options {
  const options: { -readonly [Key in keyof RequestOptions]: RequestOptions[Key] } = { ...given };
  if (scope.grants[0]?.lock === undefined) delete options.reentrant;
  if (options.mode === 'shared') delete options.steal;
  if (options.wait === 0 && options.steal !== undefined) options.steal = true;
  // The SDK logs a warning if `timeout` is given without `wait`.
  if (options.wait === undefined) delete options.timeout;
  const isEndless = options.wait === undefined ? wanted.isEndless : options.wait === Number.POSITIVE_INFINITY;
  if (isEndless === true && !isDeadlockDetectable(scope, options, wanted))
    return { signal: GIVE_UP_MS, ...options } as Options;
  return options as Options;
}

/** Whether lockd guarantees to detect and break every deadlock that this lock request can be part of. */
function isDeadlockDetectable({ grants }: Scope, { background }: RequestOptions, { style }: Wanted): boolean {
  if (grants.length > 0 && (background === true || style === 'web' || style === 'keyed')) return false;
  return grants.every((grant) => grant.request.isTracked);
}

function longestWaitMs({ actor }: Scope, { wait, steal, signal }: RequestOptions, { isEndless }: Wanted): number {
  const usualMs = isEndless === true ? Number.POSITIVE_INFINITY : DEFAULT_WAIT_MS + Number(steal ?? 0);
  const waitMs =
    wait === 0
      ? (actor.options.requestTimeout ?? DEFAULT_REQUEST_TIMEOUT_MS)
      : Math.max(wait ?? usualMs, MIN_ANSWER_MS);
  return Math.min(waitMs, signal ?? Number.POSITIVE_INFINITY);
}

/** Reports a call that may wait for the lock of the schedule `name`. */
export function asScheduleChange(
  { stage, actor, grants }: Scope,
  name: string,
  call: Promise<unknown>,
): Promise<unknown> {
  const wait = { names: [clusterName(actor, name)], options: {}, limit: undefined, enclosing: grants };
  stage.witness.changingSchedule?.(wait, true);
  return call.finally(() => stage.witness.changingSchedule?.(wait, false));
}
