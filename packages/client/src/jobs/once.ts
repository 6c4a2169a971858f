/** The steps of one job: acquire its lock unless it is recorded, run its function, and record it. */

import type { ClientParts } from '../api/acquiring.ts';
import { type EachLock, HeldLock, type LockBody } from '../api/held-lock.ts';
import { checkName, checkSignal } from '../api/options/checks.ts';
import { checkJobKey, checkKeep, type OnceOptions } from '../api/options/lock-options.ts';
import { JOB } from '../api/results.ts';
import { assertHeldAfterWork } from '../api/sections/job-tracker.ts';
import { invalid, LockdError } from '../errors/errors.ts';
import { uncertain } from '../errors/outcome.ts';
import { LIMITS } from '../protocol/index.ts';
import { isScheduleRecord, tickTimeOf } from '../schedule-format/schedule-records.ts';
import { warnOfKey } from './cron-job-options.ts';
import { idempotencyKeyOf } from './idempotency-key.ts';
import { restOfTickMs } from './schedule/plan.ts';

/**
 * The result of `once` and `cronJob`. If `ran` is false, the job with this `key` had already run, unless `skipped` is
 * true. `skipped` means that the `skipIfRunning` option dropped this run.
 */
export type OnceResult<Value> =
  { readonly ran: true; readonly value: Value } | { readonly ran: false; readonly skipped?: true };

interface JobExtras {
  readonly skipIfRunning?: boolean;
  /** Set if the caller has already computed it. */
  readonly idempotencyKey?: string;
}

export function runOnce<Value>(...args: Parameters<typeof runJob<Value>>): Promise<OnceResult<Value>> {
  return args[0].sections.jobs.leftovers.whilePending(() => runJob(...args));
}

async function runJob<Value>(
  parts: ClientParts,
  call: 'once' | 'cronJob' | 'each',
  name: string,
  options: OnceOptions,
  body: (lock: EachLock) => Value | PromiseLike<Value>,
  { skipIfRunning = false, idempotencyKey }: JobExtras = {},
): Promise<OnceResult<Value>> {
  if (typeof options === 'function')
    throw invalid(
      'once(name, { key, keep }, body) needs a `key` that identifies the job, such as an order number. To listen for an event, use on(event, listener)',
    );
  if (typeof body !== 'function') throw invalid('once(name, { key, keep }, body) needs a function to run');
  checkJobKey(call, options?.key);
  if (options.mode === 'shared')
    throw invalid(`${call}(name, { key }, body) is always exclusive: it takes no \`mode\``);
  const givenKey = options.key;
  const key = checkName(givenKey, '`key`');
  warnOfKey(key, false);
  if (options.keep === undefined)
    throw invalid(
      "`once` needs `keep`: the time in which a duplicate can arrive, such as '7d' for a webhook, or '62d' for a monthly key. Afterwards, the job can run again",
    );
  const keepMs = checkKeep(options.keep);
  const { core, sections, acquiring } = parts;
  const { jobs } = sections;
  const enclosing = jobs.enclosing();
  const extra = { onceKey: key, ...(skipIfRunning && { skipIfRunning }) };
  const run = { call, key };
  let lock: HeldLock | 'skipped' | undefined;
  try {
    lock = await jobs.admit(enclosing, checkSignal(options.signal), (signal, isAdmitted) =>
      acquiring.acquire(call, JOB, name, options, extra, { signal, isAdmitted }),
    );
  } catch (error) {
    jobs.results.refused(name, run, error);
    throw error;
  }
  if (lock === undefined) return { ran: false };
  if (lock === 'skipped') return { ran: false, skipped: true };
  // Once the cluster has recorded the job as done, `once` resolves even if the lock is lost right afterwards.
  const value = await sections.within(lock, async () => {
    // A getter would be lost in `{ ...lock }`, or fail behind a proxy.
    Object.assign(lock, { idempotencyKey: idempotencyKey ?? idempotencyKeyOf(`${core.prefix}${name}`, givenKey) });
    const tick = call === 'cronJob' ? tickTimeOf(key) : undefined;
    const outlasting = tick === undefined ? undefined : timeToOutlast(parts, name, tick);
    const result = await jobs.run(run, enclosing, lock, body as LockBody<Value>);
    const recordMs = outlasting === undefined ? keepMs : Math.max(keepMs, await outlasting);
    jobs.leftovers.throwIfStopped(lock);
    const hold = HeldLock.holdOf(lock);
    try {
      const fields = [lock.handle, key, recordMs, hold.beginFinish()] as const;
      hold.endFinish((await core.calls.call('complete', fields, { lockName: name })) === 'released');
      jobs.results.recorded(lock);
    } catch (error) {
      hold.endFinish(false);
      // The job has run but was not recorded. If the lock is gone, throw a `LockLost`: a retryable error would make
      // the caller run the job twice.
      if (error instanceof LockdError && error.code === 'LOCKD_NOT_HELD') hold.lose('unknown');
      assertHeldAfterWork(lock);
      throw uncertain(error);
    }
    return result;
  });
  return { ran: true, value };
}

/**
 * Returns for how long a `schedule` that has started this tick would resume it, if the job's record expired. Resolves
 * with 0 after an error, because that must not keep the job from being recorded, and the schedule lengthens records too.
 */
async function timeToOutlast({ core, names }: ClientParts, name: string, tick: number): Promise<number> {
  try {
    const info = await core.calls.read('inspect', [names.wire(name)], { timeoutMs: core.releaseTimeoutMs });
    const { completions = [] } = names.info(info);
    return Math.min(restOfTickMs(tick, { completions: completions.filter(isScheduleRecord) }), LIMITS.maxKeepMs);
  } catch {
    return 0;
  }
}
