import { warnOnce } from './warn.ts';

type Unit =
  | 'ms'
  | 's'
  | 'sec'
  | 'second'
  | 'seconds'
  | 'm'
  | 'min'
  | 'minute'
  | 'minutes'
  | 'h'
  | 'hour'
  | 'hours'
  | 'd'
  | 'day'
  | 'days';

/** A number of milliseconds, or a string with units: `'500ms'`, `'5s'`, `'1.5 hours'`, `'1m30s'`, `'7d'`. */
export type Duration =
  | number
  | `${number}${'' | ' '}${Unit}`
  | `${number}${'d' | 'h' | 'm'}${'' | ' '}${number}${'h' | 'm' | 's'}`;

/** The hint in error messages about invalid durations. */
export const DURATION_UNITS = "ms, s, m, h, d, such as '5s' or '1m30s'";

const UNITS: readonly (readonly [names: RegExp, ms: number])[] = [
  [/^(ms|msecs?|millis|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
];
const PART = /(\d+\.?\d*|\.\d+)\s*([a-z]*)/gi;
/** Longest text that can be a duration, in characters. */
const MAX_LENGTH = 100;

/**
 * Parses a duration into milliseconds, rounded up. Returns undefined if `value` is not a duration. A number is
 * milliseconds. A string without a unit is valid only if `plainMs` gives its unit: the CLI reads `10` as ten seconds.
 */
export function durationMs(value: unknown, plainMs?: number): number | undefined {
  if (typeof value === 'number') return Number.isFinite(value) && value >= 0 ? Math.ceil(value) : undefined;
  if (typeof value !== 'string' || value.length > MAX_LENGTH) return undefined;
  const parts = [...value.matchAll(PART)];
  if (parts.length === 0 || value.replace(PART, '').trim() !== '') return undefined;
  let sum = 0;
  for (const [, amount, unit = ''] of parts) {
    const unitMs =
      unit === '' && parts.length === 1 ? plainMs : UNITS.find(([names]) => names.test(unit.toLowerCase()))?.[1];
    if (unitMs === undefined) return undefined;
    sum += Number(amount) * unitMs;
  }
  // Digits after the 15th are floating-point error, which must not round up: 1.1 * 3_600_000 is 3960000.0000000005.
  const ms = Number.isInteger(sum) ? sum : Math.ceil(Number(sum.toPrecision(15)));
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** A leading `M` that no seconds follow: in `1H30M` and `1M30S`, it plainly means minutes. */
const LEADING_M = /^\s*(\d+\.?\d*|\.\d+)\s*M\s*(?:$|[\d.]+\s*[dDhH])/;
/** Nobody means months for these settings. */
const TIMEOUTS = /wait|timeout|ttl|drain/i;

/** Warns if the duration `value` of the setting `what` probably means months, as `1M` does in systemd and Day.js. */
export function warnOfMonths(value: unknown, what: string): void {
  if (typeof value !== 'string' || !value.includes('M') || TIMEOUTS.test(what)) return;
  const count = Number(LEADING_M.exec(value)?.[1]);
  if (!((count > 0 && count <= 12) || [18, 24, 36].includes(count))) return;
  const plural = count === 1 ? '' : 's';
  const cure = what === '@every' ? "'@monthly' or a cron pattern" : 'a number of days, such as 7d,';
  warnOnce(
    'LOCKD_AMBIGUOUS_DURATION',
    `${what} reads ${count}M as ${count} minute${plural}, not ${count} month${plural}: write ${count}m for minutes, or ${cure} for a longer time`,
    what,
  );
}
