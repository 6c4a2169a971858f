/** Calls `each` in a scheduled function of a generated program, and reports its items to the `BatchBook`. */

import { type EachLock, LockLost, type Tick } from '@lockd/client';
import { period, withUnits } from '../../../periods.ts';
import { Violation } from '../../world/violation.ts';
import type { BatchBook, EachCall, ItemRun } from './batch-book.ts';
import type { Drawn, EACH, Table } from './options.ts';
import { clusterName, type Grant, type JobRun, jobOf, LibraryError, type Scope, THROWN } from './scope.ts';

export const EACH_ARGS = {
  list: ['array', 'generator', 'async generator', 'ended by close()'],
  items: [6, 2, 14],
  /** All three types give the same ID. */
  id: ['number', 'string', 'bigint'],
  itemMs: [220, 0, 700, 1500, 3000],
  /** When the item `FAILING_ITEM` throws, after its work. */
  fails: [false, false, 'in its first run', 'always'],
  /** Whether the second half of each item is a `once`. */
  nestsOnce: [false, true],
  /** The signal that ends an item's work early. */
  follows: [false, false, 'item', 'tick'],
  /** Whether an item passes that signal to a library, which throws its own error. */
  callsLibrary: [false, true],
  /** How the client that begins a list closes. A client that continues the list stays. */
  close: [{ drain: 1000 }, false, false, false, { drain: 0 }, { drain: 8000 }, { force: true }],
  closesAfterMs: [300, 0, 1000],
} as const satisfies Table;

type EachStep = Drawn<typeof EACH_ARGS> & {
  readonly options?: Partial<Drawn<typeof EACH>>;
  readonly retryOfSchedule?: Drawn<typeof EACH>['retry'];
};

const FAILING_ITEM = 1;
const ID_OF = { number: Number, string: String, bigint: BigInt } as const;
/** The default `keep` for a tick every second. */
const DEFAULT_KEEP_MS = 121_000;
const LONG_KEEP_MS = 3_600_000;
/** The time that an async generator takes for an item, so that `close()` can begin meanwhile. */
const FETCH_MS = 60;
/** Long enough for the successor to get the tick after the longest item. */
const SUCCESSOR_MS = 4000;

/** The innermost lock of `scope` must be a tick. */
export async function runEach(scope: Scope, step: EachStep): Promise<void> {
  const { stage, actor } = scope;
  const book = stage.batches as BatchBook;
  const tick = scope.grants[0] as Grant;
  const { each, name, scheduledAt } = tick.lock as Tick;
  const { concurrency, key, keep = key && LONG_KEEP_MS, retry } = step.options ?? {};
  const ids = Array.from({ length: step.items }, (_, id) => id);
  const jobs = ids.map((id) =>
    jobOf({ names: [clusterName(actor, `${name}/each/send/${id}`)] }, key ?? scheduledAt.toISOString()),
  );
  const call: EachCall = {
    tick,
    concurrency: concurrency ?? 1,
    attempts: (retry ?? step.retryOfSchedule)?.attempts ?? 1,
    jobs,
    runs: [],
  };

  /** The SDK would take a thrown violation for the failure of an item. */
  const check = (action: () => void): void => {
    try {
      action();
    } catch (violation) {
      stage.fail(violation);
    }
  };

  let isListOpen = false;
  function* generator(): Generator<number> {
    isListOpen = true;
    try {
      for (const id of ids) {
        check(() => book.pulled(tick));
        yield id;
      }
    } finally {
      isListOpen = false;
    }
  }
  async function* asyncGenerator(): AsyncGenerator<number> {
    for (const id of generator()) {
      await stage.sleep(FETCH_MS);
      if (step.list === 'ended by close()' && actor.isClosing) return;
      yield id;
    }
  }

  const observe = async (run: ItemRun, work: () => Promise<void>): Promise<void> => {
    try {
      await work();
      book.ended(run, run.signal?.aborted !== true);
    } catch (error) {
      book.ended(run, false, error);
      throw error;
    }
  };

  const sleep = async (ms: number, signal: AbortSignal | undefined): Promise<void> => {
    await stage.sleep(ms, signal);
    if (step.callsLibrary && signal?.aborted === true) throw new LibraryError(signal.reason);
    // In a browser, a job that follows the signal of another lock must throw.
    if (actor.options.asInBrowser === true) signal?.throwIfAborted();
  };

  const runItem = (id: number, lock: EachLock): Promise<void> => {
    const signal = step.follows === false ? undefined : (step.follows === 'item' ? lock : tick.view).signal;
    if (step.follows === 'tick') stage.witness.following?.(tick, tick.view.signal);
    const job = jobs[id] as string;
    const run: ItemRun = { tick, job, lock, keepMs: keep ?? DEFAULT_KEEP_MS, signal };
    const throws = id === FAILING_ITEM && (step.fails === 'always' || (step.fails !== false && !book.hasRun(job)));
    // Items of different lengths end out of order.
    const ms = step.itemMs * (1 - (id % 3) / 4);
    check(() => book.itemStarted(call, run, lock.idempotencyKey));
    return observe(run, async () => {
      const half = (): Promise<void> => sleep(ms / 2, signal);
      await half();
      await (step.nestsOnce ? runOnce(run, lock, half) : half());
      if (throws) throw THROWN;
    });
  };

  const runOnce = async (item: ItemRun, outer: EachLock, work: () => Promise<void>): Promise<void> => {
    const job = `${item.job} (once)`;
    let run: ItemRun | undefined;
    await actor.client.once(`${outer.name}/once`, { key: outer.idempotencyKey, keep: period(LONG_KEEP_MS) }, (lock) => {
      const own = { tick, job, lock, keepMs: LONG_KEEP_MS, signal: item.signal };
      run = own;
      check(() => book.started(own));
      return observe(own, work);
    });
    check(() => book.resolved(job, run));
  };

  if (step.close !== false && !book.hasRun(jobs[0] as string)) {
    stage.spawn(scope.run(scope, [{ call: 'close', afterMs: step.closesAfterMs, options: step.close }]));
    // The program's other clients are often closed or busy.
    const body = [{ ...step, call: 'eachOfTick', close: false }];
    stage.startSuccessor?.(actor, {
      call: 'schedule',
      name,
      workMs: 0,
      forMs: SUCCESSOR_MS,
      body,
      options: { retry: step.retryOfSchedule },
    });
  }
  const list = step.list === 'array' ? ids : step.list === 'generator' ? generator() : asyncGenerator();
  try {
    const result = await each('send', list, withUnits({ id: ID_OF[step.id], concurrency, key, keep, retry }), runItem);
    check(() => book.settled(call, result));
  } catch (error) {
    check(() => book.settled(call, undefined, error));
    if (error instanceof LockLost && error.reason === 'client-closed') {
      stage.witness.interrupted?.(actor);
      (scope.jobs[0] as JobRun).isCutShort = true;
    }
    throw error;
  } finally {
    if (isListOpen) stage.fail(new Violation('each closes its list', `${actor.name} leaves the list of ${name} open`));
  }
}
