/** How long the records of a step's items last. `name` is that of the step, with its schedule. */
import { LIMITS } from '../../protocol/index.ts';
import { warnOnce } from '../../warnings/warn.ts';
import { DAY_MS, MINUTE_MS } from '../schedule/plan.ts';

/** About 50 MB on every node. */
const MANY_RECORDS = 100_000;
/** With fewer runs in its `keep`, a shorter one would save little. */
const MANY_RUNS = 10;

/** `runNow()` can retry a tick until the next one. The rest is for a late resume. */
export function defaultKeepMs(intervalMs: number): number {
  return Math.min(intervalMs + Math.min(Math.max(100 * intervalMs, 2 * MINUTE_MS), DAY_MS), LIMITS.maxKeepMs);
}

/** For a step with a `key`. */
export function warnOfShortKeep(name: string, keepMs: number, intervalMs: number): void {
  if (keepMs >= Math.min(intervalMs, LIMITS.maxKeepMs)) return;
  warnOnce(
    'LOCKD_INVALID',
    `the \`keep\` of ${JSON.stringify(name)} is ${keepMs} ms, which ends before the next tick, so a tick with the same \`key\` repeats every item: use a \`keep\` that outlasts the period of the key, such as '62d' for a month`,
    'each: short keep',
  );
}

/** For a step with the default `keep`. `periodMs` is the time from one run to the next. */
export function warnOfManyRecords(name: string, keepMs: number, periodMs: number, itemCount: number): void {
  const runs = Math.floor(keepMs / periodMs);
  if (runs <= MANY_RUNS || runs * itemCount < MANY_RECORDS) return;
  warnOnce(
    'LOCKD_INVALID',
    `${JSON.stringify(name)} has finished ${itemCount} items, and its default \`keep\` lasts for ${runs} runs. At this rate it stores ${runs * itemCount} records, and a full cluster refuses all new jobs. A shorter \`keep\` stores fewer, but a tick that is resumed after \`keep\` fails. Any \`keep\` that you set ends this warning`,
    'each: many records',
  );
}
