import { ONCE } from '../api/options/known-options.ts';
import type { AcquireLockOptions } from '../api/options/lock-options.ts';
import type { Kinds } from '../api/options/option-names.ts';
import type { Duration, Period } from '../settings/durations.ts';
import { warnOnce } from '../warnings/warn.ts';

export const CRON_JOB: Kinds<CronJobOptions> = { ...ONCE, skipIfRunning: 'flag' };

/** Options of `cronJob`. */
export interface CronJobOptions extends AcquireLockOptions {
  /** Identifies this run of the job. It must be the same on every machine, such as `2026-12-24` for a nightly job. */
  readonly key: string;
  /**
   * How long the cluster keeps the record that the job with this `key` has run, up to 366 days.
   *
   * @defaultValue 366 days, or 7 days if `key` contains a time of day
   */
  readonly keep?: Period | undefined;
  /**
   * How long to wait while another machine runs the job.
   *
   * @defaultValue `Infinity`
   */
  readonly wait?: Duration | undefined;
  /**
   * Skips this run if another run of the job, with a different `key`, is still in progress when the request arrives.
   * The call then resolves with `{ ran: false, skipped: true }`, and the skipped run is not recorded as done. Calls
   * with the same `key` as the run in progress still wait as standbys.
   *
   * @defaultValue false
   */
  readonly skipIfRunning?: boolean | undefined;
}

/**
 * Matches a time of day in a key, such as `2026-12-24T18`, `2026-12-24 18:05` or `18:05`. It must not match
 * `eu7:2026-12` or `2026-12 17`: keys with a time of day are kept for only a week, so a monthly job could run twice.
 */
const TIME_OF_DAY = /\d{4}-\d\d?-\d\d?[T ]\d|\d{8}T\d|(?:^|[\sT])(?:[01]?\d|2[0-3]):[0-5]\d(?!\d)/;

/**
 * Returns the default time for which the cluster remembers that the job with this key has run. The time is long because
 * a machine may be days late, but shorter for keys with a time of day: a year of per-minute records would fill the
 * cluster's memory.
 */
export function rememberedFor(key: string): Period {
  return TIME_OF_DAY.test(key) ? '7d' : '366d';
}

/**
 * Matches the text that JavaScript produces for a missing value. A job key that contains it would be the same on every
 * run.
 */
const MISSING = /\b(?:undefined|NaN|Invalid Date)\b|\[object \w+\]/;
/** Matches a timestamp with non-zero milliseconds, from `toISOString()` or `Date.now()`. A scheduled time has none. */
const NOW = /\d:\d\d:\d\d\.(?!000)\d{3}|(?<!\d)1\d{9}(?!000)\d{3}(?!\d)/;

/** Warns about a `key` that would make the job be skipped, or run on every machine. */
export function warnOfKey(key: string, isCronJob: boolean): void {
  const [missing] = MISSING.exec(key) ?? [];
  if (missing !== undefined)
    warnOnce(
      'LOCKD_INVALID',
      `\`key\` contains "${missing}", so a value is probably missing. Once a job with this key has completed, later jobs with it are skipped`,
    );
  if (isCronJob && NOW.test(key))
    warnOnce(
      'LOCKD_INVALID',
      '`key` of `cronJob` contains milliseconds, which differ between machines, so every machine runs the job: use the scheduled time',
    );
}
