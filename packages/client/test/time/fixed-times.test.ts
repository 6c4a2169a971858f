import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CronTimes } from '../../src/time/cron-times.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const iso = (ms: number): string => new Date(ms).toISOString();

interface Change {
  readonly zone: string;
  readonly at: number;
  /** The offsets from UTC. */
  readonly before: number;
  readonly after: number;
}

function changesOf(zone: string, year: number): Change[] {
  const format = new Intl.DateTimeFormat('en-US', { timeZone: zone, timeZoneName: 'longOffset' });
  const offsetAt = (ms: number): number => {
    const [, sign, hours = 0, minutes = 0] = /GMT(?:(.)(\d+):(\d+))?$/.exec(format.format(ms)) ?? [];
    return (sign === '+' ? 1 : -1) * (60 * Number(hours) + Number(minutes)) * MINUTE_MS;
  };
  return Array.from({ length: 12 }, (_, month) => month).flatMap((month) => {
    let [from, at] = [Date.UTC(year, month), Date.UTC(year, month + 1)];
    const [before, after] = [offsetAt(from), offsetAt(at)];
    if (before === after) return [];
    while (at - from > MINUTE_MS) {
      const middle = from + Math.floor((at - from) / 2 / MINUTE_MS) * MINUTE_MS;
      if (offsetAt(middle) === before) from = middle;
      else at = middle;
    }
    return { zone, at, before, after };
  });
}

/** One change of the clocks for each local time and size that some zone has. */
const CHANGES = [
  ...new Map(
    Intl.supportedValuesOf('timeZone')
      .flatMap((zone) => [2018, 2025].flatMap((year) => changesOf(zone, year)))
      .map((change) => [`${(change.at + change.before) % DAY_MS} ${change.after - change.before}`, change]),
  ).values(),
];

/** Watches a clock minute by minute. A local time is due when the clock first reaches or passes it. */
function expectedTicks({ at, before, after }: Change, matches: (local: Date) => boolean): number[] {
  const ticks = new Set<number>();
  let reached = at - 9 * DAY_MS + before;
  for (let ms = at - 9 * DAY_MS; ms < at + 9 * DAY_MS; ms += MINUTE_MS) {
    const shown = ms + (ms < at ? before : after);
    for (; reached <= shown; reached += MINUTE_MS) {
      const hasDayEnded = Math.floor(reached / DAY_MS) < Math.floor(shown / DAY_MS);
      if (matches(new Date(reached))) ticks.add(hasDayEnded && !matches(new Date(shown)) ? ms - 1000 : ms);
    }
  }
  return [...ticks];
}

test('the changes include skipped and repeated times that end at midnight', () => {
  const endsAtMidnight = ({ at, before, after }: Change): boolean => (at + Math.max(before, after)) % DAY_MS === 0;
  const directions = CHANGES.filter(endsAtMidnight).map(({ before, after }) => Math.sign(after - before));
  expect(new Set(directions)).toEqual(new Set([1, -1]));
});

test.each(CHANGES.map((change) => [change.zone, iso(change.at), change] as const))(
  'in %s, each fixed time around the change of %s has one tick',
  async (zone, _, change) => {
    const local = new Date(change.at + change.before);
    const nearHours = [-1, 0, 1, 2].map((shift) => (local.getUTCHours() + 24 + shift) % 24);
    const patterns = fc.record({
      minutes: fc.subarray([0, 15, 30, 59], { minLength: 1, maxLength: 2 }),
      hours: fc.subarray(nearHours, { minLength: 1 }),
      weekday: fc.constantFrom(undefined, local.getUTCDay()),
    });
    const check = fc.property(patterns, ({ minutes, hours, weekday }) => {
      const ticks = expectedTicks(
        change,
        (time) =>
          minutes.includes(time.getUTCMinutes()) &&
          hours.includes(time.getUTCHours()) &&
          (weekday ?? time.getUTCDay()) === time.getUTCDay(),
      );
      const pattern = `${minutes.join()} ${hours.join()} * * ${weekday ?? '*'}`;
      for (const ms of [-3600_000, -1001, -1, 0, 1800_000, 3600_000, 7200_000].map((shift) => change.at + shift)) {
        // A new object has no cached times.
        const times = new CronTimes(pattern, zone, 0);
        const next = ticks.findIndex((tick) => tick > ms);
        expect([times.latest(ms), times.next(ms)].map(iso)).toEqual(ticks.slice(next - 1, next + 1).map(iso));
      }
    });
    const examples = [[0], [0, 1]].map((shifts): [{ minutes: number[]; hours: number[]; weekday: undefined }] => [
      { minutes: [0, 30], hours: shifts.map((shift) => (local.getUTCHours() + shift) % 24), weekday: undefined },
    ]);
    await fc.assert(check, { numRuns: 5, examples });
  },
);

test.each([
  ['30 23 * * *', '2027-03-28T00:59:59.000Z'],
  ['30 23 24-30 3 +SAT', '2027-03-28T00:59:59.000Z'],
  ['0 0,23 * * *', '2027-03-28T01:00:00.000Z'],
])('when Greenland skips the hour before midnight, %j is due at %s', (pattern, tick) => {
  const nowMs = Date.parse('2027-03-27T12:00Z');
  expect(iso(new CronTimes(pattern, 'America/Nuuk', nowMs).next(nowMs))).toBe(tick);
});
