import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { LeaseTable } from '../../src/leases/lease-types.ts';
import { KEYED_HANDLE } from '../../src/lock-table/state/keyed-lock.ts';
import {
  isWithin,
  type Moment,
  momentAfter,
  type ServingRecord,
  uncertaintyMs,
} from '../../src/this-machine/serving-record.ts';
import { LogTime, Timeline } from '../../src/this-machine/timeline.ts';

const AT: Moment = { bootId: 'a', wallMs: 1e9, uptimeMs: 1e6, resolutionMs: 10, timeMs: 500_000, carryMs: 0 };
const EARLIER: ServingRecord = {
  ...{ home: '', terms: [1], at: AT, untilMs: 90_000, stepOriginMs: 100, minuteOriginMs: 200 },
  sessions: [[1, 70_000]],
  requests: [
    [1, 5, 0, 60_000],
    [2, KEYED_HANDLE, 1, 80_000],
  ],
};

/** Continues a record in a process whose monotonic clock is 7 ms ahead of machine time, plus 20 ms of uncertainty. */
function continued(earlier: ServingRecord | undefined, at = AT) {
  const ended = new Set<number>();
  const table: Partial<LeaseTable> = {
    steps: 10,
    minutes: 1,
    isAlive: (session) => !ended.has(session),
    mayHideExtend: (lock) => lock === 2,
    deadlineStands: (kind, session, handle) =>
      !ended.has(session) && kind === (handle === KEYED_HANDLE ? 'lease' : 'wait'),
  };
  return { ended, timeline: new Timeline(earlier, at, at.timeMs + 7, table as LeaseTable) };
}

describe('the start of a deadline after a restart', () => {
  test.each<[string, Parameters<Timeline['startMs']>, number]>([
    ['a listed wait: its request', ['wait', 1, 5, 0, 1000, 0], 60_000],
    ['an unlisted wait: the end of serving', ['wait', 1, 5, 1, 1000, 0], 90_000],
    ['a lease: two steps after its stamp', ['lease', 1, 5, 1, 1000, 3], 10_100],
    ['a completion: two minutes after its stamp', ['once', 0, KEYED_HANDLE, 1, 1000, 1], 180_200],
    ['a keyed lease that hides no extend: like any lease', ['lease', 3, KEYED_HANDLE, 1, 1000, 3], 10_100],
    ['an extended keyed lease: late enough to outlast the extend', ['lease', 2, KEYED_HANDLE, 1, 1000, 3], 79_000],
  ])('of %s', (_, deadline, expectedMs) => {
    const { timeline } = continued(EARLIER);
    const startMs = timeline.startMs(...deadline);
    expect([startMs, timeline.machineTimeOf(startMs)]).toEqual([expectedMs + 27, expectedMs]);
  });

  test.each([
    ['its last renewal', EARLIER, 1, AT, 70_027],
    ['the end of serving, if it is unlisted', EARLIER, 2, AT, 90_027],
    ['the boot, which may have lost renewals', EARLIER, 1, { ...AT, uptimeMs: 1000 }, 499_027],
    ['the boot also if it is unlisted', EARLIER, 2, { ...AT, uptimeMs: 1000 }, 499_027],
    ['now, without a record', undefined, 1, AT, 500_027],
  ])('of a session is %s', (_, earlier, session, at, expectedMs) => {
    expect(continued(earlier, at).timeline.lastHeardMs(session)).toBe(expectedMs);
  });
});

describe('the next serving record', () => {
  test('moves only renewed sessions to the end of serving, and only once', () => {
    const { timeline } = continued(EARLIER);
    timeline.lastHeardMs(2);
    for (const session of [1, 3]) timeline.onHeard(session);
    expect([timeline.hasUnsavedRenewals, timeline.lastHeardMs(1)]).toEqual([true, Number.POSITIVE_INFINITY]);
    for (const untilMs of [501_000, 502_000]) {
      timeline.untilMs = untilMs;
      expect(Object.fromEntries(timeline.toRecord(2).sessions)).toEqual({ 1: 501_000, 2: 90_000, 3: 501_000 });
    }
  });

  test('keeps the start of each request until it has ended', () => {
    const { timeline, ended } = continued(EARLIER);
    timeline.onUnstamped(1, 5, 0);
    expect({ ...timeline.toRecord(2), home: '' }).toEqual({ ...EARLIER, terms: [2] });
    timeline.onUnstamped(3, 5, 0);
    ended.add(1).add(2);
    expect(timeline.toRecord(2)).toMatchObject({ sessions: [], requests: [[3, 5, 0, 90_000]] });
  });

  test('lists at most 1,000 sessions and requests', () => {
    const { timeline } = continued(undefined);
    for (let session = 0; session <= 1000; session++) {
      timeline.onHeard(session);
      timeline.onUnstamped(session, 5, 0);
    }
    const { sessions, requests } = timeline.toRecord(2);
    expect([sessions.length, requests.length]).toEqual([1000, 1000]);
  });
});

describe('the time of the log', () => {
  test('lies between the boot and now', () => {
    expect([0, 120, 900].map((originMs) => new LogTime(10, 3, originMs, 100, 200).timeOf(3))).toEqual([100, 150, 200]);
  });

  test.each([
    [45, false, 0, 1],
    [95, false, 45, 2],
    [95, true, 55, 1],
  ])('skips what a new deadline must not count (until %d, idle: %s)', (untilMs, isIdle, originMs, missing) => {
    const time = new LogTime(10, 3, 0, 0, 30);
    time.extendTo(untilMs, isIdle);
    expect([time.originMs, time.missingAt(untilMs), time.missingAt(0)]).toEqual([originMs, missing, 0]);
  });
});

describe('clock readings', () => {
  const later = (wallMs: number, uptimeMs: number) => ({ ...AT, wallMs: 1e9 + wallMs, uptimeMs: 1e6 + uptimeMs });

  test('a record is outdated once either clock has passed its end or gone back', () => {
    const readings = [later(0, 999), later(1000, 0), later(0, 1000), later(-1, 0), later(0, -1)];
    expect(readings.map((reading) => isWithin(AT, reading, 1000))).toEqual([true, false, false, false, false]);
  });

  test.each([
    [96, 100],
    [50, 60],
  ])('at most one resolution of uptime is carried over (wall clock: %d of 100 ms)', (wallMs, expectedMs) => {
    expect(momentAfter(momentAfter(AT, later(wallMs, 100)), later(9000, 100)).timeMs).toBe(AT.timeMs + expectedMs);
  });
});

test('steps of the clock do not count as elapsed time where they move the time of the boot, as on macOS', async () => {
  const step = fc.oneof(fc.constant(0), fc.integer({ min: -3_600_000, max: 3_600_000 }));
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(1200), step), { minLength: 30 }), (changes) => {
      let [bootMs, realMs] = [1e12, 86_400_000];
      const read = () => {
        const uptimeMs = (Math.floor((bootMs + realMs) / 1000) - Math.floor(bootMs / 1000)) * 1000;
        return { bootId: '', wallMs: bootMs + realMs, uptimeMs, resolutionMs: 1000 };
      };
      let at: Moment = { ...read(), timeMs: realMs, carryMs: 0 };
      let leastLeadMs = 0;
      for (const [elapsedMs, stepMs] of changes) {
        realMs += elapsedMs;
        bootMs += stepMs;
        at = momentAfter(at, read());
        leastLeadMs = Math.min(leastLeadMs, at.timeMs - realMs);
        expect(at.timeMs - realMs - leastLeadMs).toBeLessThanOrEqual(uncertaintyMs(at));
      }
    }),
  );
});
