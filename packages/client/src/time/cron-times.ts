import { Cron } from 'croner';
import { invalid } from '../errors/errors.ts';
import { dateOf } from './clock.ts';

const FULL_NAME =
  /\b(?:(?:sun|mon|tues|wednes|thurs|fri|satur)day|january|february|march|april|june|july|august|september|october|november|december)\b/gi;
const FORMS =
  "use five fields (minute, hour, day, month, weekday) such as '0 3 * * *', six with seconds first, or @hourly, @daily, @weekly, @monthly or @yearly";
const MAX_TEXT_LENGTH = 100;

/** A cache of the cron pattern that was used last. Only one is kept, because a parsed pattern takes 86 kB. */
let parsed: { readonly source: string; readonly cron: Cron } | undefined;

/** Computes the ticks of a cron pattern in a time zone. Times are milliseconds since the Unix epoch. */
export class CronTimes {
  readonly #pattern: string;
  readonly #timeZone: string;
  /**
   * Caches two consecutive scheduled times. An idle schedule queries them every minute, which would otherwise parse its
   * pattern again.
   */
  #interval: readonly [tick: number, next: number] = [0, 0];

  /** Throws LOCKD_INVALID for a pattern or a zone that is invalid or could be misread. */
  constructor(pattern: string, timeZone: string, nowMs: number) {
    this.#timeZone = checkTimeZone(timeZone);
    this.#pattern = pattern.trim().replace(FULL_NAME, (name) => name.slice(0, 3));
    const problem = this.#problem(nowMs);
    if (problem !== undefined) throw invalid(`the cron pattern ${JSON.stringify(pattern)} ${problem}`);
  }

  /** The pattern and the zone, such as `0 3 * * * UTC`. Short enough for the key of a record. */
  get text(): string {
    const pattern = this.#pattern.replace(/\s+/g, ' ');
    if (pattern.length <= MAX_TEXT_LENGTH) return `${pattern} ${this.#timeZone}`;
    let hash = 0;
    for (const character of pattern) hash = (31 * hash + character.charCodeAt(0)) >>> 0;
    return `${pattern.slice(0, MAX_TEXT_LENGTH)}...${hash.toString(16)} ${this.#timeZone}`;
  }

  /** Describes how other schedulers read the pattern differently, if they do. */
  get ambiguity(): string | undefined {
    const [weekday = '*', , day = '*'] = this.#pattern.split(/\s+/).toReversed();
    if (day === '?' && /(?:^|[,+-])\d/.test(weekday))
      return 'has ? with a numeric weekday. Here 1 is Monday, but in Quartz and AWS it is Sunday: write weekdays as names, such as MON';
    // A weekday that begins with + asks for both fields to match.
    if (/^[*?]$/.test(day) || /^[*?]$|^\+/.test(weekday)) return undefined;
    return 'restricts both the day and the weekday. It runs when either matches, but some schedulers require both: set one of them to *, and write MON#1 for the first Monday of a month';
  }

  /** Returns the first scheduled time after `ms`. */
  next(ms: number): number {
    if (this.#isInInterval(ms)) return this.#interval[1];
    return this.#cron.nextRun(dateOf(ms))?.getTime() ?? Number.POSITIVE_INFINITY;
  }

  /** Returns the last scheduled time at or before `ms`. */
  latest(ms: number): number {
    if (!this.#isInInterval(ms)) {
      const tick = this.#cron.previousRuns(1, dateOf(Math.floor(ms / 1000) * 1000 + 1000))[0]?.getTime() ?? 0;
      this.#interval = [tick, this.next(ms)];
    }
    return this.#interval[0];
  }

  #isInInterval(ms: number): boolean {
    return this.#interval[0] <= ms && ms < this.#interval[1];
  }

  #problem(nowMs: number): string | undefined {
    const fields = this.#pattern.split(/\s+/);
    if (/:|^\d{4}-/.test(this.#pattern)) return `is a date or a time, but a schedule repeats: ${FORMS}`;
    // Reject patterns with a year field. They come from Quartz and AWS, which number weekdays differently (Sunday is
    // 1).
    if (fields.length === 7) return `has seven fields: remove the year, and write weekdays as names, such as MON`;
    if (!/^@(?:hourly|daily|midnight|weekly|monthly|yearly|annually)$/i.test(this.#pattern)) {
      if (fields.length < 5 || fields.length > 6) return `is not supported: ${FORMS}`;
      if (fields.toReversed().some((field, fromEnd) => field.includes('?') && fromEnd !== 0 && fromEnd !== 2))
        return `has a ? outside the day and the weekday. If its last field is a year, remove it: ${FORMS}`;
    }
    try {
      if (this.next(nowMs) === Number.POSITIVE_INFINITY) return 'never matches: check its day and month';
    } catch (error) {
      const cause = (error as Error).message.replace(/^CronPattern: /, '');
      return `is invalid (${cause}): ${cause.startsWith('From value') ? "split a range that wraps around, as in '22-23,0-2'" : FORMS}`;
    }
    return undefined;
  }

  get #cron(): Cron {
    const source = `${this.#timeZone} ${this.#pattern}`;
    if (parsed?.source !== source) {
      const zone = this.#timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: this.#timeZone };
      // As in cron(8), `5/15` is a step, and a job at a fixed time runs exactly once on the day of a daylight saving
      // time change.
      parsed = { source, cron: new Cron(this.#pattern, { ...zone, sloppyRanges: true, fixedTimeRule: 'no-wildcard' }) };
    }
    return parsed.cron;
  }
}

/** Returns the canonical name of a time zone, or throws LOCKD_INVALID. */
function checkTimeZone(zone: string): string {
  if (/^(?:UTC|GMT)$/i.test(zone)) return 'UTC';
  let problem = 'is not a known time zone';
  // Reject offsets, which only some runtimes accept, and abbreviations, which are ambiguous: `Intl` reads BST as
  // Bangladesh time.
  if (/^(?:UTC|GMT)?\s*[+-]?\d/i.test(zone)) problem = 'is an offset, which does not follow summer time';
  else if (/^[a-z]{1,4}$/i.test(zone)) problem = 'is an abbreviation, which can mean several zones';
  else {
    try {
      return new Intl.DateTimeFormat('en-US', { timeZone: zone }).resolvedOptions().timeZone;
    } catch {
      // The zone is unknown. The error is thrown below.
    }
  }
  throw invalid(`\`timeZone\` ${JSON.stringify(zone)} ${problem}: use a name such as 'Europe/Berlin' or 'UTC'`);
}
