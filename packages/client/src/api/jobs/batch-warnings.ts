import { isOfClose, lossAmongCauses } from '../../errors/errors.ts';
import { errorText, MAX_ITEMS_SHOWN, shortList } from '../../errors/warnings.ts';
import type { WarningClock } from '../../warnings/warn.ts';
import { HeldLock } from '../held-lock.ts';
import { type JobResults, type JobRun, labelOf } from './job-results.ts';

const USE_EACH = 'If it is part of that job, run it with `tick.each`';

/**
 * - `each`: an item of `each`, or a job inside one.
 * - `tick`: another job inside a tick.
 * - `outside`: a `once` outside any lock while a tick runs. It may have lost the tick's async context.
 */
type Place = 'each' | 'tick' | 'outside';

/** A running job that a tick has started, or may have. */
export interface Item {
  /** Belongs to the client of the tick, which need not be that of the item. */
  readonly owner: BatchWarnings;
  readonly lock: HeldLock;
  readonly run: JobRun;
  readonly place: Place;
  /** Whether it has been interrupted, so that it cannot be recorded. */
  readonly isInterrupted: () => boolean;
}

/** Shared by all clients, because the items of a tick may use another client. */
const ownersByTick = new WeakMap<HeldLock, BatchWarnings>();

/**
 * Names the items of ticks that `close()` may repeat or drop. Their rejections do not suffice, because an interrupted
 * tick reports no error. This class only warns, and decides nothing.
 *
 * | Event during `close()`                         | Method                | Warning                 |
 * | ---------------------------------------------- | --------------------- | ----------------------- |
 * | The signals abort while items run              | `aborted`             | LOCKD_RESULT_UNRECORDED |
 * | An item starts after an abort that named none  | `started`             | LOCKD_RESULT_UNRECORDED |
 * | `each` aborts its tick, and so a job beside it | `eachInterrupted`     | LOCKD_RESULT_UNRECORDED |
 * | An item throws, or ends as interrupted         | `failed`              | LOCKD_RESULT_UNRECORDED |
 * | A tick throws in the overtime                  | `tickThrewInOvertime` | LOCKD_RESULT_UNRECORDED |
 * | A job outside `each` is not started            | `refused`             | LOCKD_JOBS_REFUSED      |
 *
 * The first two rows name only items that are interrupted, or may belong to a hand-written loop. The other methods
 * track what is running, and report the remaining refusals.
 */
export class BatchWarnings {
  readonly #results: JobResults;
  readonly #clock: WarningClock;
  /**
   * The running ticks, and whether each has called `each`. During `close()`, also those that have ended, because their
   * workers may run on.
   */
  readonly #ticks = new Map<HeldLock, boolean>();
  /** The locks around an unfinished `each`. Their jobs are handed over with the tick, and have only read so far. */
  readonly #aroundEach = new WeakSet<HeldLock>();
  /** The locks of the running items of `each`. */
  readonly #eachLocks = new Set<HeldLock>();
  /** The running items that no warning has named. */
  readonly #unnamed = new Set<Item>();
  #abort: 'none' | 'unreported' | 'reported' = 'none';
  #refused: string[] = [];
  #refusedCount = 0;
  /** The first refusals are reported at once, because the process may be killed. The rest follow in one line. */
  #cancelFirstReport: (() => void) | undefined;

  constructor(results: JobResults, clock: WarningClock) {
    this.#results = results;
    this.#clock = clock;
  }

  /** Called when a job of this client starts. Returns undefined unless it is an item. */
  started(lock: HeldLock, run: JobRun, enclosing: readonly HeldLock[], isInterrupted: () => boolean): Item | undefined {
    if (run.call === 'schedule') {
      this.#ticks.set(lock, false);
      ownersByTick.set(lock, this);
    }
    const owner = this.#ownerOf(run, enclosing);
    if (owner === undefined) return undefined;
    const item = { owner, lock, run, place: owner.#placeOf(run, enclosing), isInterrupted };
    if (run.call === 'each') owner.#eachLocks.add(lock);
    owner.#unnamed.add(item);
    if (owner.#abort === 'unreported') owner.#nameRunning([item]);
    return item;
  }

  eachStarted(tick: HeldLock, enclosing: readonly HeldLock[]): void {
    if (this.#ticks.has(tick)) this.#ticks.set(tick, true);
    for (const lock of enclosing) this.#aroundEach.add(lock);
  }

  eachFinished(enclosing: readonly HeldLock[]): void {
    for (const lock of enclosing) this.#aroundEach.delete(lock);
  }

  /** Called when `each` has aborted the signal of its tick, which can be long before `close()` aborts the others. */
  eachInterrupted(): void {
    if (this.isClosing({ owner: this })) this.#name([...this.#unnamed].filter((item) => item.isInterrupted()));
  }

  usesEach(tick: HeldLock): boolean {
    return this.#ticks.get(tick) === true;
  }

  ended(item: Item): void {
    item.owner.#unnamed.delete(item);
    item.owner.#eachLocks.delete(item.lock);
  }

  /** Called at the end of each critical section. */
  released(lock: HeldLock): void {
    if (this.#ticks.size > 0 && this.#results.isOpen && this.#ticks.delete(lock)) this.#reportRefused();
  }

  /** Whether the client of this item, or that of its tick, is closing without `force`. */
  isClosing({ owner }: Pick<Item, 'owner'>): boolean {
    const clients = [this.#results, owner.#results];
    return clients.some(({ isOpen }) => !isOpen) && !clients.some(({ isForced }) => isForced);
  }

  /**
   * Called when `close()` has aborted the signals. Warns before the items end, because the tick is now recorded as
   * interrupted, and a kill would leave no trace.
   */
  aborted(): void {
    this.#abort = 'unreported';
    this.#nameRunning([...this.#unnamed]);
  }

  /** Called when an item cannot be recorded. `error` is its interruption, or else what it has thrown. */
  failed(item: Item, error: unknown): void {
    if (!this.isClosing(item)) return;
    const { owner, lock, run } = item;
    if (isOfClose(error) && item.isInterrupted()) owner.#name([item]);
    else owner.#reportError(labelOf(lock, run), error, cureOf(error));
  }

  /** Nothing else reports this error, and the tick is handed over while its other branches run on without an abort. */
  tickThrewInOvertime(lock: HeldLock, run: JobRun, error: unknown): void {
    this.#reportError(labelOf(lock, run), error, 'Await all its branches before it throws, as with Promise.allSettled');
  }

  /** Called when a job of this client has rejected before its start. */
  refused(name: string, run: JobRun, enclosing: readonly HeldLock[], error: unknown): void {
    const owner = this.#ownerOf(run, enclosing);
    if (owner === undefined || owner.#ticks.size === 0 || !this.isClosing({ owner }) || !isOfClose(error)) return;
    // `each` leaves its item to the next run.
    if (owner.#placeOf(run, enclosing) === 'each') return;
    if (owner.#refusedCount++ < MAX_ITEMS_SHOWN) owner.#refused.push(labelOf({ name }, run));
    owner.#cancelFirstReport ??= owner.#clock.after(1, () => owner.#reportRefused());
  }

  /** Called before `close()` resolves. */
  close(): void {
    this.#reportRefused();
    this.#ticks.clear();
  }

  #ownerOf({ call }: JobRun, enclosing: readonly HeldLock[]): BatchWarnings | undefined {
    if (enclosing.length === 0) return (call === 'once' || call === 'each') && this.#ticks.size > 0 ? this : undefined;
    return enclosing.map((lock) => ownersByTick.get(lock)).find((owner) => owner !== undefined);
  }

  #placeOf({ call }: JobRun, enclosing: readonly HeldLock[]): Place {
    if (call === 'each' || enclosing.some((lock) => this.#eachLocks.has(lock))) return 'each';
    return enclosing.length === 0 ? 'outside' : 'tick';
  }

  #mayBeOfLoop({ place }: Item): boolean {
    if (place !== 'outside') return place === 'tick';
    return [...this.#ticks].some(([tick, usesEach]) => !usesEach && HeldLock.hasBody(tick));
  }

  /** A hand-written loop may go on until the process exits. Other work is safe as long as it can be recorded. */
  #nameRunning(running: readonly Item[]): void {
    if (this.#name(running.filter((item) => this.#mayBeOfLoop(item) || item.isInterrupted()))) this.#abort = 'reported';
  }

  /** Warns of those items that need it, and returns whether there were any. */
  #name(interrupted: readonly Item[]): boolean {
    const items = interrupted.filter((item) => !this.#aroundEach.has(item.lock) && this.#unnamed.delete(item));
    if (items.length === 0) return false;
    const labels = shortList(items.map(({ lock, run }) => labelOf(lock, run)));
    const cure = items.some((item) => this.#mayBeOfLoop(item)) ? USE_EACH : 'Give close() a `drain` that covers it';
    const message = `close() has aborted the signals while this work was running in or beside a scheduled job, so it may run again: ${labels}. ${cure}`;
    this.#results.warn('LOCKD_RESULT_UNRECORDED', message, 'interrupted items', labels);
    return true;
  }

  #reportError(label: string, error: unknown, cure: string): void {
    const message = `${label} has failed during close(), so it may run again: ${errorText(error)}. ${cure}`;
    this.#results.warn('LOCKD_RESULT_UNRECORDED', message, 'failed items', label);
  }

  #reportRefused(): void {
    if (this.#refusedCount === 0) return;
    const labels = shortList(this.#refused, this.#refusedCount);
    this.#refused = [];
    this.#refusedCount = 0;
    this.#cancelFirstReport?.();
    this.#results.warn(
      'LOCKD_JOBS_REFUSED',
      `close() did not start this work while a scheduled job was running, so it is lost unless it is called again: ${labels}. ${USE_EACH}`,
    );
  }
}

function cureOf(error: unknown): string {
  if (lossAmongCauses(error) !== undefined) return 'Make it safe to repeat';
  return isOfClose(error)
    ? 'If it was still waiting, as for a limiter, lower `concurrency` or raise `drain`. Otherwise use one client, and promises instead of callbacks, because close() accepts calls only from the same client and async context'
    : 'If you have closed its database or queue, close that after lockd';
}
