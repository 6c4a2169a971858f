/**
 * The checks of a generated program, in this file and in those beside it, such as `batch-book.ts` for `each`:
 * - Conflicting locks never have `held` true at the same time. The two exceptions are a `steal`, and a disconnect with
 *   `onDisconnect: 'release'`. While `held` is true, `list` shows the lock.
 * - Fencing tokens increase, semaphores keep their limits, and `minHold` and `lockDelay` last as long as requested.
 * - A limit that `setLimit` has lowered under load stays low, and a leader that loses its term is a candidate again,
 *   also if a library has wrapped the loss.
 * - An unfinished job is never recorded, and a recorded job never runs again. A job whose enclosing lock was lost
 *   counts as unfinished.
 * - The balance of a fenced account equals its accepted deposits, whose values pass from a read through nested calls to
 *   a write. The simulator's clients make such deposits too.
 * - A drain lets work finish: a job that ends within it is recorded, also in an election, and a held lock can be
 *   re-entered.
 * - A drain stops a batch between two items: no enclosing signal aborts during a job that fits the margin.
 * - `each` loses no item: if it resolves, every item is done, and its counts are right. If it rejects, its tick does
 *   not succeed. A failed item does not stop the others.
 * - A recorded item never runs again within its `keep`. Any other item repeats only if it has thrown or lost its lock,
 *   a signal that was read has aborted, or a fault has begun. The same applies to a `once` inside an item. A repeat has
 *   the same `idempotencyKey`, and no other item has that key.
 * - `each` keeps its `concurrency`, takes no item once `close()` has begun, waits for its running items, and closes its
 *   list.
 * - `retry` gives an item no more than its attempts. A rerun succeeds only if a run has, and its tick then stays done.
 * - A failed tick stays listed until its items have run. A rerun repeats no finished item, whatever `keep` is by then,
 *   and `force` repeats only the latest tick or a named one.
 * - The signal of a function that has thrown reads as aborted, and `close()` takes no lock from its holder within half
 *   of `releaseTimeout`.
 * - An item of a spread has one owner. Once all troubles have ended, exactly the listed items run, in equal shares.
 *   A member whose items fail slowly leaves them to the healthy ones.
 * - Every wait settles in time, and a short one reports no outage of a healthy cluster. Every error has a cause in the
 *   program, and that of a request names its lock.
 * - A client reports to the nodes only locks that it has lost, with their true cause.
 * - No lock, waiter or session is left at the end.
 */
import { type HolderInfo, LockdError, LockLost, type NameInfo } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import type { ObservedGrant } from './loss-check.ts';
import type { Step } from './program.ts';
import { refusalOf } from './refusals.ts';
import {
  type Actor,
  type Grant,
  type JobRun,
  jobOf,
  MIN_ANSWER_MS,
  type Request,
  releaseTimeoutMsOf,
  type Wait,
  type Witness,
} from './scope.ts';

/** Tolerance for comparing times, because clocks count whole milliseconds. */
const ROUNDING_MS = 2;
/**
 * The most message delays before the caller sees a grant: one for the grant itself, and one for the response after the
 * client has confirmed receiving it.
 */
const MESSAGES_PER_GRANT = 2;
const DEFAULT_TTL_MS = 15_000;

/** What the observer remembers of a grant. */
interface Seen {
  readonly grant: Grant;
  /** For a re-entrant acquire, the outermost grant of the same lock. Otherwise undefined. */
  root: Seen | undefined;
  /** The tokens that the grant has had, and when the program learned of each. */
  readonly tokens: { readonly token: number; readonly atMs: number }[];
  /** The earliest time at which the cluster can have made this grant. */
  readonly notBeforeMs: number;
  lastHeldMs: number;
  isInBody: boolean;
  /** Whether the grant has ever been in shared mode. */
  wasShared: boolean;
  /** When `close()` stopped waiting for the callback that runs under this lock. */
  abandonedMs: number | undefined;
  /** The lock's abort signal, once the program has read it. */
  signal?: AbortSignal;
}

export interface ObserverParts {
  nowMs(): number;
  lagOf(actor: Actor): number;
  /** Called with a description of everything that programs do. */
  onEvent(line: string): void;
}

/** Checks the guarantees that an application can observe, across all clients of a program. */
export class Observer implements Witness {
  /** Whether a fault has begun. Sessions may be lost from then on. */
  isDisturbed = false;
  /** When a program last did anything. */
  lastEventMs: number;
  readonly #parts: ObserverParts;
  /**
   * The time of the response to each lock request. It is Infinity while the request waits, and also after a steal has
   * failed on the client, because the cluster may still apply that steal.
   */
  readonly #requests = new Map<Request, number>();
  /** The same for calls that take a schedule's lock. Their grants are not seen, but they can close a cycle. */
  readonly #scheduleChanges = new Map<Wait, number>();
  readonly #waiting = new Set<Request>();
  readonly #seen = new Map<Grant, Seen>();
  readonly #runs = new Map<JobRun, { recordedMs?: number }>();
  /** For each `once` or cron job, the enclosing lock callbacks that the SDK knew of when the job was called. */
  readonly #aroundJobs = new Map<Request, readonly Seen[]>();
  /**
   * `once` or cron jobs whose callback ended after an enclosing lock was lost. They must not be recorded as complete.
   */
  readonly #orphanedJobs = new Set<Request>();
  /** The requests that had a lock to re-enter when they were made, whether it was held or lost. */
  readonly #reentries = new Set<Request>();
  /** For each closing client, the latest time at which the drain of its `close()` ends. */
  readonly #drainEndsMs = new Map<Actor, number>();
  /** For each closing client, the time before which `close()` takes no lock from its holder. */
  readonly #holdersTimesMs = new Map<Actor, number>();
  /** For each closing client, how long an item of a batch may take. It is 0 after `force`, or a second `close()`. */
  readonly #marginsMs = new Map<Actor, number>();
  /** For each running job, the signals of enclosing locks that were read and had not aborted at its start. */
  readonly #batchSignals = new Map<Grant, readonly AbortSignal[]>();
  /** The jobs that started while their client was closing. */
  readonly #lateJobs = new Set<Grant>();
  /** Clients whose `close({ drain })` may interrupt a job, because one of the documented exceptions applies. */
  readonly #mayInterrupt = new Set<Actor>();
  /** When each name was first scheduled. */
  readonly #scheduled = new Map<string, number>();
  /** The schedules with a `runNow()`, which may repeat a tick. */
  readonly #repeatable = new Set<string>();
  /**
   * The latest run of each scheduled job. `next` records what the following run must be: a retry for the same scheduled
   * time (`same tick`), or a run for a later time (`later tick`).
   */
  readonly #ticks = new Map<string, { readonly run: JobRun; next?: 'same tick' | 'later tick' }>();
  readonly #unreserved = new Set<string>();
  readonly #resetJobs = new Set<string>();
  /** The permits that a client has tried to revoke, by name and fencing token. A keyed one has no session. */
  readonly #revoked = new Set<string>();
  readonly #highestLimits = new Map<string, number>();

  constructor(parts: ObserverParts) {
    this.#parts = parts;
    this.lastEventMs = parts.nowMs();
  }

  /** Describes the requests that have no answer. */
  get waiting(): string {
    return [...this.#waiting].map(describe).join('; ');
  }

  /** Returns the requests that were pending at or after this time. */
  pendingSince(ms: number): Wait[] {
    return [...this.#requests, ...this.#scheduleChanges].flatMap(([wait, answeredMs]) =>
      answeredMs >= ms ? [wait] : [],
    );
  }

  changingSchedule(wait: Wait, isPending: boolean): void {
    this.#scheduleChanges.set(wait, isPending ? Number.POSITIVE_INFINITY : this.#parts.nowMs());
  }

  asked(request: Request): void {
    this.#event(`${describe(request)} is asked`);
    this.#requests.set(request, Number.POSITIVE_INFINITY);
    this.#waiting.add(request);
    if (request.options.reentrant !== undefined) this.#reentries.add(request);
    if (request.key !== undefined) {
      const around = request.enclosing.map((grant) => this.#seen.get(grant) as Seen);
      this.#aroundJobs.set(
        request,
        around.filter(({ grant, isInBody }) => isInBody && grant.request.isTracked),
      );
    }
    // If an exclusive holder re-enters its lock in shared mode, the lock becomes shared once the outer acquire is
    // released. Mark the outer grant as shared already at the request, because the response may never arrive.
    if (request.options.reentrant === undefined || request.options.mode !== 'shared') return;
    for (const grant of request.enclosing) {
      const seen = this.#seen.get(grant) as Seen;
      if (grant.request.names.includes(request.names[0] as string)) (seen.root ?? seen).wasShared = true;
    }
  }

  answered(request: Request, error?: unknown): void {
    const nowMs = this.#event(`${describe(request)} is answered${suffixOf(error)}`);
    this.#waiting.delete(request);
    if (request.options.steal === undefined) this.#requests.set(request, nowMs);
    const waitedMs = nowMs - request.askedMs;
    if (nowMs > this.#dueMsOf(request) + ROUNDING_MS)
      throw new Violation('every wait settles', `${describe(request)} is answered after ${waitedMs} ms`);
    if (!(error instanceof LockdError)) return;
    const prefixLength = request.actor.options.prefix?.length ?? 0;
    const names = request.names.map((name) => `${name.slice(prefixLength).replace('web-locks:', '')}"`);
    if (![...names, `${error.lockName}"`].some((name) => error.message.includes(name)))
      throw new Violation('an error names its lock', `${describe(request)} gets: ${error.message}`);
    const isOutage = error.code === 'LOCKD_WAIT_TIMEOUT' && error.cause !== undefined;
    if (isOutage && !this.isDisturbed && waitedMs < MIN_ANSWER_MS - ROUNDING_MS)
      throw new Violation('no undue refusal', `${describe(request)} reports an outage after ${waitedMs} ms`);
    if (error.code === 'LOCKD_WAIT_TIMEOUT' && waitedMs < (request.options.wait ?? 0) - ROUNDING_MS)
      throw new Violation('waits last', `${describe(request)} times out after ${waitedMs} ms`);
    const isReentry = request.options.reentrant === 'enclosing' && request.enclosing[0]?.lock?.held === true;
    if (error.code === 'LOCKD_CLOSED' && isReentry && request.key === undefined && this.#isDraining(request.actor))
      throw new Violation('a drain lets work finish', `${describe(request)} cannot re-enter its lock`);
    if (error.code === 'LOCKD_DEADLOCK' && !this.#isInCycle(request))
      throw new Violation('no false deadlock', `${describe(request)} is refused, and is in no cycle of waits`);
  }

  /** A nested job can wait for the items of a batch, and then for its lock again, until the deadline of `close()`. */
  #dueMsOf({ dueMs, key, enclosing, actor }: Request): number {
    const drainEndsMs = this.#drainEndsMs.get(actor) ?? Number.POSITIVE_INFINITY;
    const mayBeDelayed = key !== undefined && enclosing.length > 0 && drainEndsMs <= dueMs;
    return mayBeDelayed ? Math.max(dueMs, drainEndsMs + releaseTimeoutMsOf(actor)) : dueMs;
  }

  granted(grant: Grant): void {
    const { request, view } = grant;
    const nowMs = this.#event(`${describe(request)} holds with token ${view.token}`);
    this.#requests.set(request, nowMs);
    const travelMs = MESSAGES_PER_GRANT * this.#parts.lagOf(request.actor);
    const seen: Seen = {
      grant,
      root: this.#rootOf(grant),
      tokens: [{ token: view.token, atMs: nowMs }],
      notBeforeMs: this.isDisturbed ? request.askedMs : Math.max(request.askedMs, nowMs - travelMs),
      lastHeldMs: nowMs,
      isInBody: true,
      wasShared: grant.mode === 'shared',
      abandonedMs: undefined,
    };
    this.#seen.set(grant, seen);
    if (this.#reentries.has(request) && seen.root === undefined)
      throw new Violation('a re-entry is never a new grant', `${describe(request)} gets the token ${view.token}`);
    this.#check(seen, request.askedMs);
  }

  upgraded(grant: Grant, formerToken: number): void {
    const { token } = grant.view;
    const nowMs = this.#event(`${describe(grant.request)} is upgraded to token ${token}`);
    const seen = this.#seen.get(grant) as Seen;
    if (token < formerToken) throw new Violation('tokens rise', `an upgrade turns ${formerToken} into ${token}`);
    seen.tokens.push({ token, atMs: nowMs });
    this.#check(seen, grant.request.askedMs);
  }

  left(grant: Grant): void {
    this.#event(`${describe(grant.request)} ends its body as ${grant.lock?.state ?? 'a Web Lock or a keyed lock'}`);
    (this.#seen.get(grant) as Seen).isInBody = false;
    const isLost = ({ signal }: Seen): boolean => signal?.aborted === true && !isClosedLoss(signal.reason);
    if (this.#aroundJobs.get(grant.request)?.some(isLost) === true) this.#orphanedJobs.add(grant.request);
    this.#checkItem(grant);
    const isEarly = this.#parts.nowMs() < (this.#holdersTimesMs.get(grant.request.actor) ?? 0) - ROUNDING_MS;
    if (isEarly && lossOf(grant)?.reason === 'client-closed')
      throw new Violation('close() gives a holder time to finish', `${describe(grant.request)} has lost its lock`);
  }

  threw(grant: Grant): void {
    const { request } = grant;
    // A pending job delays the abort. So can an item of an enclosing tick.
    const isNear = (job: Request): boolean =>
      job.enclosing.includes(grant) || request.enclosing.some((each) => each.request === job);
    if (!request.isTracked || request.isTerm || this.requests.some((each) => each.key !== undefined && isNear(each)))
      return;
    if (this.#seen.get(grant)?.signal?.aborted === false)
      throw new Violation(
        'work stops with its lock',
        `${describe(request)} has thrown, and its signal has not aborted`,
      );
  }

  /** Checks that `close()` has aborted no enclosing signal during a job that fits the margin. */
  #checkItem(grant: Grant): void {
    const { request } = grant;
    if (this.#batchSignals.get(grant)?.some(({ reason }) => isClosedLoss(reason)) !== true) return;
    // A job inside a late job can start until the end of the margin.
    if (this.#mayInterrupt.has(request.actor) || request.enclosing.some((each) => this.#lateJobs.has(each))) return;
    const tookMs = this.#parts.nowMs() - (this.#requests.get(request) as number);
    if (tookMs < (this.#marginsMs.get(request.actor) ?? 0) - ROUNDING_MS)
      throw new Violation('a drain stops a batch between two items', `${describe(request)} took only ${tookMs} ms`);
  }

  campaigning(request: Request, isCandidate: boolean): void {
    this.#requests.set(request, isCandidate ? Number.POSITIVE_INFINITY : this.#parts.nowMs());
  }

  following(grant: Grant, signal: AbortSignal): void {
    const { actor, isTerm, enclosing } = grant.request;
    const seen = this.#seen.get(grant) as Seen;
    // Record whether `close({ drain })` may interrupt jobs that this client runs as the elected leader. It waits for
    // them only if the leader's callback is running and had read its abort signal before the close.
    const isLate = actor.isClosing && (seen.signal === undefined || !seen.isInBody);
    if (isTerm && (isLate || enclosing.some(({ request }) => request.key !== undefined))) this.#mayInterrupt.add(actor);
    seen.signal = signal;
  }

  closing(actor: Actor, drainMs: number, isForced: boolean): void {
    const hasMargin = !isForced && !this.#marginsMs.has(actor);
    this.#marginsMs.set(actor, hasMargin ? Math.min(drainMs, releaseTimeoutMsOf(actor) / 2) : 0);
    const endsMs = this.#event(`${actor.name} closes with a drain of ${drainMs} ms`) + drainMs;
    const holdersTimeMs = this.#holdersTimesMs.get(actor) ?? endsMs - drainMs + releaseTimeoutMsOf(actor) / 2;
    this.#holdersTimesMs.set(actor, isForced ? 0 : holdersTimeMs);
    this.#drainEndsMs.set(actor, Math.min(endsMs, this.#drainEndsMs.get(actor) ?? endsMs));
  }

  interrupted(actor: Actor): void {
    this.#mayInterrupt.add(actor);
  }

  /** Whether a signal that the program has read has aborted, so that the jobs inside `tick` cannot be recorded. */
  hasInterruptedJobsIn(tick: Grant): boolean {
    const { actor, isTracked } = tick.request;
    if (this.#seen.get(tick)?.signal?.aborted === true) return true;
    // In a browser, `close()` takes every lock and watch of the client to be around every job.
    const isClosed = ({ grant, signal }: Seen): boolean =>
      grant.request.actor === actor && isClosedLoss(signal?.reason);
    return !isTracked && (this.#mayInterrupt.has(actor) || [...this.#seen.values()].some(isClosed));
  }

  /** Adds a line to the trace, and returns its time. */
  noted(line: string): number {
    return this.#event(line);
  }

  #isDraining(actor: Actor): boolean {
    return this.#parts.nowMs() < (this.#drainEndsMs.get(actor) ?? 0) - ROUNDING_MS;
  }

  /**
   * Records that `close()` stopped waiting for this client's running lock callbacks. Their locks must not be freed yet.
   */
  abandoned(actor: Actor): void {
    const nowMs = this.#event(`${actor.name} abandons its bodies`);
    for (const seen of this.#seen.values())
      if (seen.grant.request.actor === actor && isHeld(seen)) seen.abandonedMs = nowMs;
  }

  jobStarted(run: JobRun): void {
    const { request } = run.grant;
    const job = jobOf(request, run.key);
    const nowMs = this.#parts.nowMs();
    const seen = this.#seen.get(run.grant) as Seen;
    const isAlone = request.options.reentrant === undefined && this.#isCertain(seen, request.names[0] as string);
    for (const [earlier, { recordedMs }] of this.#runsOf(job)) {
      if (recordedMs === undefined || this.#resetJobs.has(job) || (!isAlone && recordedMs >= request.askedMs)) continue;
      // A completed job must not run again within its retention time (`keep`). Use the shortest `keep` of all runs,
      // because each completion overwrites the record of the previous one.
      const keepMs = Math.min(...this.#runsOf(job).map(([each]) => each.keepMs));
      if (nowMs < (earlier.finishedMs ?? 0) + keepMs - ROUNDING_MS)
        throw new Violation('a recorded job never reruns', `${describe(request)} runs ${job} again`);
    }
    this.#runs.set(run, {});
    const signals = this.#aroundJobs.get(request)?.flatMap(({ signal }) => (signal?.aborted === false ? [signal] : []));
    this.#batchSignals.set(run.grant, signals ?? []);
    if (request.actor.isClosing) this.#lateJobs.add(run.grant);
  }

  jobEnded(job: string, run: JobRun | undefined, ran: boolean | undefined, error: unknown): void {
    const nowMs = this.#event(`job ${job} ends with ran: ${ran}`);
    if (ran === true && run !== undefined) this.#runs.set(run, { recordedMs: nowMs });
    const isFinished =
      ran === true ? run?.finishedMs !== undefined : this.#runsOf(job).some(([each]) => each.finishedMs !== undefined);
    if (ran !== undefined && !isFinished)
      throw new Violation('an unfinished job is never recorded', `${job} resolves with ran: ${ran}`);
    if (run === undefined) return;
    const { request } = run.grant;
    if (ran === true && this.#orphanedJobs.has(request))
      throw new Violation('an unfinished job is never recorded', `${job} is recorded after an enclosing lock was lost`);
    if (isClosedLoss(error) && this.#isDraining(request.actor) && !this.#mayInterrupt.has(request.actor))
      throw new Violation('a drain lets work finish', `${job} ends within the drain, and is not recorded`);
  }

  /**
   * Checks that the cluster lists every lock that programs consider held both before and after `read`. This detects a
   * lock that was freed too early, even if no other client requests it.
   */
  async audit(read: () => Promise<readonly NameInfo[]>): Promise<void> {
    const before = [...this.#seen.values()].filter(isHeld).map((seen) => ({ seen, ...seen.grant }));
    if (before.length === 0) return;
    const rows = await read();
    for (const { seen, lock, request, mode, modeChanges } of before) {
      if (lock === undefined || !isHeld(seen)) continue;
      const isExclusive = mode === 'exclusive' && seen.grant.modeChanges === modeChanges;
      for (const name of request.names.filter((each) => this.#isCertain(seen, each))) {
        const { holders = [], holderCount = 0, reservationCount = 0 } = rows.find((row) => row.name === name) ?? {};
        const isListed = holders.some((each) => each.session === lock.session && (!isExclusive || each.mode === mode));
        // If another lock of the same `acquireAll()` was stolen, this one has no holder but stays reserved until its
        // former holder has been notified.
        const isReserved = reservationCount > 0 && this.#wasRobbed(seen.root ?? seen);
        if (isListed || isReserved || holderCount > holders.length) continue;
        const what = `${describe(request)} is held as ${mode}, and the cluster has ${JSON.stringify(holders)} on ${name}`;
        throw new Violation('never two holders', what);
      }
    }
  }

  jobSkipped(name: string, key: string): void {
    const isOtherJob = (each: Request): boolean => each.names[0] === name && (each.key ?? key) !== key;
    if (![...this.#requests.keys()].some(isOtherJob) && !this.#scheduled.has(name))
      throw new Violation('no undue refusal', `${name} ${key} is skipped, and no other key was requested`);
  }

  scheduling(name: string, runsNow: boolean): void {
    if (runsNow) this.#repeatable.add(name);
    if (!this.#scheduled.has(name)) this.#scheduled.set(name, this.#parts.nowMs());
  }

  /** Returns from when a schedule may have requested this lock. Infinite if there is none. */
  scheduledSinceMs(name: string): number {
    return this.#scheduled.get(name) ?? Number.POSITIVE_INFINITY;
  }

  tickStarted(run: JobRun): void {
    const { request } = run.grant;
    const name = request.names[0] as string;
    const last = this.#ticks.get(name);
    this.#ticks.set(name, { run });
    // Do not check the order of ticks after a fault or a steal. A run that has lost its lock may start late, or finish
    // without the cluster recording it.
    if (last === undefined || this.#repeatable.has(name) || this.isDisturbed || this.#isStolenSince(name, 0)) return;
    const what = `${describe(request)} runs the tick ${run.key} after ${last.run.key}`;
    if (run.key < last.run.key || (run.key === last.run.key && last.next === 'later tick'))
      throw new Violation('a recorded job never reruns', what);
    // A tick that was interrupted must be repeated before the next one. The exception is when two clients have closed,
    // because the scheduler gives up a run after two interruptions.
    if (run.key > last.run.key && last.next === 'same tick' && this.#drainEndsMs.size < 2)
      throw new Violation('an unfinished job is never recorded', what);
  }

  tickEnded(run: JobRun, hasThrown: boolean): void {
    const { request, lock } = run.grant;
    const { actor } = request;
    const last = this.#ticks.get(request.names[0] as string);
    if (last?.run !== run || lock?.held !== true) return;
    if (!actor.isClosing || (this.#isDraining(actor) && !this.#mayInterrupt.has(actor))) last.next = 'later tick';
    else if (run.isCutShort && !hasThrown && request.options.maxHold === undefined) last.next = 'same tick';
  }

  resetting(job: string): void {
    this.#resetJobs.add(job);
  }

  revoking(name: string, { token }: HolderInfo): void {
    this.#revoked.add(`${name} ${token}`);
  }

  unreserving(name: string): void {
    this.#unreserved.add(name);
  }

  settingLimit(name: string, limit: number): void {
    this.#highestLimits.set(name, Math.max(limit, this.#highestLimits.get(name) ?? 0));
  }

  stepEnded(actor: Actor, step: Step, error?: unknown): void {
    this.#event(`${actor.name}: ${step.call} ends${suffixOf(error)}`);
    const cause = refusalOf(actor, step, error);
    if (cause === undefined) return;
    const isJustified =
      cause instanceof LockLost ? this.#mayLose(actor, cause) : this.#mayFail(actor, cause.code, step);
    if (!isJustified) throw new Violation('no undue refusal', `${actor.name} gets from ${step.call}: ${String(cause)}`);
  }

  /** All requests so far. */
  get requests(): readonly Request[] {
    return [...this.#requests.keys()];
  }

  get grants(): readonly ObservedGrant[] {
    return [...this.#seen.values()].map(({ grant, root, lastHeldMs }) => ({
      grant,
      root: root?.grant ?? grant,
      lastHeldMs,
    }));
  }

  /** Returns the locks that programs hold now, except those that may have been stolen or revoked. */
  certainHolds(): { readonly name: string; readonly grant: Grant }[] {
    return [...this.#seen.values()]
      .filter(isHeld)
      .flatMap((seen) =>
        seen.grant.request.names
          .filter((name) => this.#isCertain(seen, name))
          .map((name) => ({ name, grant: seen.grant })),
      );
  }

  /** Records which locks are still held, and in which mode. Call it often, because the checks use these samples. */
  sample(): void {
    const nowMs = this.#parts.nowMs();
    for (const seen of this.#seen.values()) {
      if (isHeld(seen)) seen.lastHeldMs = nowMs;
      if (seen.grant.mode === 'shared') (seen.root ?? seen).wasShared = seen.wasShared = true;
    }
  }

  #event(line: string): number {
    this.#parts.onEvent(line);
    this.sample();
    this.lastEventMs = this.#parts.nowMs();
    return this.lastEventMs;
  }

  #runsOf(job: string): [JobRun, { recordedMs?: number }][] {
    return [...this.#runs].filter(([run]) => jobOf(run.grant.request, run.key) === job);
  }

  #rootOf({ request, lock }: Grant): Seen | undefined {
    // The next attempt of a scheduled function gets the same lock object.
    if (request.options.reentrant === undefined)
      return lock && this.#seen.values().find((each) => each.grant.lock === lock);
    const outer = request.enclosing.find(
      (each) =>
        each.lock?.session === lock?.session &&
        each.lock?.token === lock?.token &&
        each.request.names.includes(request.names[0] as string),
    );
    const seen = outer && this.#seen.get(outer);
    return seen?.root ?? seen;
  }

  /**
   * Checks a new or upgraded grant against all other grants of the same locks: exclusion, tokens, reservations and
   * limits.
   */
  #check(seen: Seen, askedMs: number): void {
    for (const name of seen.grant.request.names) {
      const others = [...this.#seen.values()].filter(
        (other) => other.grant.request.names.includes(name) && (other.root ?? other) !== (seen.root ?? seen),
      );
      for (const other of others) {
        this.#checkExclusion(seen, other, name);
        // Skip the checks of fencing tokens, `minHold` and `lockDelay` for a re-entrant acquire. It reuses its outer
        // grant, which was checked when it was made and may be older than `other`.
        if (seen.root !== undefined && seen.tokens.length === 1) continue;
        this.#checkToken(seen, other, name, askedMs);
        this.#checkReservation(seen, other, name);
      }
      if (seen.grant.mode === 'permit') this.#checkLimit([seen, ...others], name);
    }
  }

  #checkExclusion(seen: Seen, other: Seen, name: string): void {
    if (!isHeld(seen) || !conflicts(seen.grant, other.grant)) return;
    if (!this.#isCertain(seen, name) || !this.#isCertain(other, name)) return;
    const both = `${describe(seen.grant.request)} gets ${name} beside ${describe(other.grant.request)}`;
    if (isHeld(other)) throw new Violation('never two holders', both);
    if (other.abandonedMs === undefined || !other.isInBody || this.isDisturbed) return;
    if (this.#familyOf(other).some((each) => hasDeadline(each) || this.#wasRobbed(each))) return;
    // If `close()` left a callback running, its lock must stay held until the session expires. That takes at least half
    // a TTL, because the client renews its session at least twice per TTL.
    const safeMs = (other.grant.request.actor.options.sessionTtl ?? DEFAULT_TTL_MS) / 2;
    if (this.#parts.nowMs() < other.abandonedMs + safeMs)
      throw new Violation('close() keeps the locks of running bodies', both);
  }

  #checkToken(seen: Seen, other: Seen, name: string, askedMs: number): void {
    const { grant } = seen;
    if (grant.mode === 'permit' && other.grant.mode === 'permit' && !conflicts(grant, other.grant)) return;
    // A grant that is certainly still held must be newer than every grant that conflicts with it, so its fencing token
    // must be larger than theirs.
    const isLatest = isHeld(seen) && this.#isCertain(seen, name) && !mayShare(seen, other);
    for (const { token, atMs } of other.tokens) {
      if (!isLatest && atMs >= askedMs) continue;
      if (grant.view.token > token || (grant.view.token === token && mayShare(seen, other))) continue;
      const what = `${describe(grant.request)} has token ${grant.view.token} after ${token} of ${describe(other.grant.request)}`;
      throw new Violation('tokens rise', what);
    }
  }

  #checkReservation(seen: Seen, other: Seen, name: string): void {
    const { minHold, lockDelay } = other.grant.request.options;
    if (minHold === undefined && lockDelay === undefined) return;
    const isLater = seen.grant.view.token > other.grant.view.token;
    if (!isLater || !conflicts(seen.grant, other.grant) || (seen.grant.mode === 'shared' && other.wasShared)) return;
    if (this.#unreserved.has(name) || this.#isStolenSince(name, (other.root ?? other).grant.request.askedMs)) return;
    const isExpired = other.root === undefined && EXPIRIES.has(lossOf(other.grant)?.reason ?? '');
    const untilMs = Math.max(other.notBeforeMs + (minHold ?? 0), isExpired ? other.lastHeldMs + (lockDelay ?? 0) : 0);
    const earlyMs = untilMs - this.#parts.nowMs();
    if (earlyMs > ROUNDING_MS) {
      const what = `${describe(seen.grant.request)} gets ${name} ${earlyMs} ms before the reservation of ${describe(other.grant.request)} ends`;
      throw new Violation('reservations last', what);
    }
  }

  #checkLimit(grants: readonly Seen[], name: string): void {
    const held = grants.filter((each) => each.grant.mode === 'permit' && isHeld(each) && this.#isCertain(each, name));
    const permits = held.reduce((sum, { grant }) => sum + grant.slots.length, 0);
    const stated = Math.min(...held.map(({ grant }) => grant.request.limit ?? 1));
    const limit = Math.max(stated, this.#highestLimits.get(name) ?? 0);
    if (permits > limit)
      throw new Violation('limits of semaphores', `${permits} permits of ${name} are held, of ${limit}`);
  }

  /**
   * Whether the cluster certainly still has this grant if `lock.held` is true. That is not guaranteed after a steal, a
   * revoked permit, a broken connection with `onDisconnect: 'release'`, or an `unreserve()` that follows the steal of
   * another lock of the same `acquireAll()`.
   */
  #isCertain(seen: Seen, name: string): boolean {
    const { request, view } = seen.grant;
    if (this.#revoked.has(`${name} ${view.token}`)) return false;
    if (this.#unreserved.has(name) && this.#wasRobbed(seen.root ?? seen)) return false;
    if (this.isDisturbed && request.actor.options.onDisconnect === 'release') return false;
    return !this.#isStolenSince(name, request.askedMs, request);
  }

  #isStolenSince(name: string, sinceMs: number, except?: Request): boolean {
    for (const [request, answeredMs] of this.#requests)
      if (
        request.options.steal !== undefined &&
        request !== except &&
        answeredMs >= sinceMs &&
        request.names.includes(name)
      )
        return true;
    return false;
  }

  #wasRobbed({ grant: { request } }: Seen): boolean {
    return request.names.some((name) => this.#isStolenSince(name, request.askedMs, request));
  }

  #familyOf(seen: Seen): Seen[] {
    return [...this.#seen.values()].filter((each) => (each.root ?? each) === (seen.root ?? seen));
  }

  #mayLose(actor: Actor, { reason }: LockLost): boolean {
    const requests = [...this.#requests.keys()];
    const own = requests.filter((request) => request.actor === actor);
    const causes: Readonly<Record<string, boolean>> = {
      'client-closed': actor.isClosing,
      'session-expired': this.isDisturbed,
      'session-ended': this.isDisturbed || actor.isClosing,
      'lease-expired': own.some(({ options }) => options.lease !== undefined),
      'max-hold': own.some(({ options }) => options.maxHold !== undefined),
      resigned: own.some(({ isTerm }) => isTerm),
      forced: this.#revoked.size > 0,
      stolen: requests.some(({ options }) => options.steal !== undefined),
    };
    return reason === 'unknown' ? Object.values(causes).includes(true) : causes[reason] === true;
  }

  #mayFail(actor: Actor, code: LockdError['code'], step: Step): boolean {
    switch (code) {
      case 'LOCKD_CLOSED':
        return actor.isClosing;
      case 'LOCKD_OVERLOADED':
        return actor.options.maxPending !== undefined;
      case 'LOCKD_SESSION_EXPIRED':
        return this.isDisturbed;
      case 'LOCKD_NO_QUORUM':
        return this.isDisturbed || this.#parts.lagOf(actor) > 0;
      case 'LOCKD_KIND_MISMATCH':
        // Only a re-entrant acquire may get this error, when it tries to re-enter a semaphore permit as if it were a
        // lock.
        return step.call === 'reenter' || 'reentrant' in (step.options ?? {});
      default:
        return true;
    }
  }

  /**
   * Whether the wait-for graph leads from the locks that `refused` requested back to a lock that its caller holds. This
   * is necessary for a deadlock, but not sufficient: it ignores lock modes and semaphore limits.
   */
  #isInCycle(refused: Request): boolean {
    const heldBy = ({ enclosing }: Wait): string[] =>
      enclosing.flatMap((grant) => {
        const seen = this.#seen.get(grant) as Seen;
        return (seen.root ?? seen).grant.request.names;
      });
    const waits = this.pendingSince(this.isDisturbed ? 0 : refused.askedMs);
    const reached = new Set(refused.names);
    for (const name of reached)
      for (const wait of waits)
        if (wait.names.includes(name) || heldBy(wait).includes(name)) for (const next of wait.names) reached.add(next);
    return heldBy(refused).some((name) => reached.has(name));
  }
}

/** The reasons for losing a lock that start its `lockDelay`. */
const EXPIRIES: ReadonlySet<string> = new Set(['lease-expired', 'max-hold', 'session-expired']);

function isHeld({ grant, isInBody }: Seen): boolean {
  return grant.isHeld() && (isInBody || grant.lock !== undefined);
}

function hasDeadline({ grant: { request } }: Seen): boolean {
  return (request.options.lease ?? request.options.maxHold) !== undefined;
}

function conflicts(one: Grant, other: Grant): boolean {
  if (one.mode === 'permit' && other.mode === 'permit') return one.slots.some((slot) => other.slots.includes(slot));
  return one.mode !== 'shared' || other.mode !== 'shared';
}

/** Whether the two grants may be overlapping shared holders of a lock, which have the same fencing token. */
function mayShare(one: Seen, other: Seen): boolean {
  return (one.root ?? one).wasShared && (other.root ?? other).wasShared;
}

function lossOf({ lock }: Grant): LockLost | undefined {
  try {
    lock?.assertHeld();
    return undefined;
  } catch (error) {
    return error instanceof LockLost ? error : undefined;
  }
}

function isClosedLoss(error: unknown): boolean {
  return error instanceof LockLost && error.reason === 'client-closed';
}

function suffixOf(error: unknown): string {
  return error instanceof Error ? `: ${error.message}` : '';
}

function describe({ actor, names, options, limit, askedMs }: Request): string {
  const details = Object.entries({ ...options, limit }).flatMap(([key, value]) =>
    value === undefined || key === 'metadata' ? [] : [`${key}: ${value as string | number | boolean}`],
  );
  return `${actor.name}'s ${names.join('+')} (${[`at ${askedMs}`, ...details].join(', ')})`;
}
