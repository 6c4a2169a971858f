import type { AcquireOptions, SchedulePage, ScheduleQuery } from '@lockd/client/protocol';
import { noteKey } from '@lockd/client/schedule-format';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { scheduleOf } from '../../src/explain/schedule-report.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { SortedNames } from '../../src/lock-table/state/sorted-names.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import { declareScheduleMetrics } from '../../src/metrics/schedule-metrics.ts';
import { inspection } from '../../src/requests/queries.ts';
import { ScheduleListing } from '../../src/requests/schedule-listing.ts';
import { optionsOf } from '../../src/requests/validation.ts';
import { chunksOf, restored, TableFixture } from '../lock-table/table-fixture.ts';
import { AccessFixture, type Client, kindOf, ROOT } from '../security/access-fixture.ts';
import { ScheduleKeys } from '../support/schedule-keys.ts';

const keys = new ScheduleKeys(Date.UTC(2026, 0, 1), 60_000);
const { at } = keys;
const DAY_MS = 86_400_000;
const FORGOTTEN = noteKey({ type: 'forgotten' });
const ranNow = (tick: number): string => noteKey({ type: 'ran-now', tick: at(tick), ms: 9, host: 'console' });
const BY_NAME = { limit: 1000, order: 'name' } as const;
const ALL_REACHED = new Set<number>();

/** A lock table with the records of minutely schedules. */
class Schedules {
  readonly #fixture = new TableFixture();
  readonly #client = this.#fixture.open('a');
  readonly table: LockTable = this.#fixture.table;
  readonly listing = new ScheduleListing(this.table, { wallMs: () => at(this.minute) }, ALL_REACHED);
  minute = 0;
  slices = 0;
  #seq = 0;

  record(name: string, records: readonly string[], keepMs = DAY_MS): this {
    const handle = this.operate(OP.acquire, name, 0);
    for (const key of records) this.operate(OP.complete, handle, key, keepMs);
    this.operate(OP.release, handle);
    return this;
  }

  /** Holds `job` since minute 0. */
  hold(options: AcquireOptions): this {
    this.#apply(OP.noteTime, at(0));
    this.operate(OP.acquire, 'job', 0, 0, optionsOf(options, this.#seq + 1));
    this.#apply(OP.noteTime, at(0));
    return this;
  }

  page(query: ScheduleQuery = BY_NAME, after?: string, listing = this.listing): SchedulePage {
    const paging = listing.page({ prefix: '', after, isVisible: undefined }, query);
    for (;;) {
      this.slices++;
      const step = paging.next();
      if (step.done === true) return step.value;
    }
  }

  operate(op: number, ...fields: readonly unknown[]): number {
    this.#apply(op, this.#client.id, this.#client.epoch, ++this.#seq, this.#seq - 1, ...fields);
    return this.#seq;
  }

  #apply(...command: readonly unknown[]): void {
    this.table.apply(command as never, this.table.index + 1, this.#fixture.term, SILENT_SINK);
  }
}

function many(count: number): Schedules {
  const [schedules, records] = [new Schedules(), [keys.exists(1)]];
  for (let number = 0; number < count; number++) schedules.record(`job/${number}`, records);
  return schedules;
}

describe('the state of a schedule, in the listing, after a snapshot and in lockd why', () => {
  const TICK = { metadata: { 'lockd.schedule': 'tick' } };
  const LIMITED = { metadata: { ...TICK.metadata, 'lockd.maxHold': '86400000' } };
  const BRIEF = { metadata: { ...TICK.metadata, 'lockd.maxHold': '1800000' } };
  const restarted = (attempts: number, of = keys): string[] => [
    ...Array.from({ length: attempts }, (_, before) => of.started(0, 'web-1', before + 1)),
    keys.exists(9999),
  ];
  const PAUSED = noteKey({ type: 'paused', until: at(0), ended: at(0) });
  const MANUAL = { metadata: { 'lockd.schedule': 'runNow' } };
  const [succeeded, failed, started] = [keys.run(0), keys.run(0, 'failed'), [keys.started(0)]];

  test.each<[what: string, state: string | undefined, records: string[], minute: number, holder?: AcquireOptions]>([
    ['a first tick that is a minute late', 'ok', [keys.exists(1)], 2],
    ['a first tick that is over a minute late', 'overdue', [keys.exists(1)], 2.01],
    ['a success', 'ok', succeeded, 1.5],
    ['a failure', 'failed', failed, 0.5],
    ['a crashed tick', 'failed', keys.run(0, 'crashed'), 0.5],
    ['a missed tick', 'failed', [keys.passed(0, 'missed', 1)], 0.5],
    ['a failure and a skipped tick', 'failed', [...failed, keys.passed(1, 'skipped', 2)], 1.5],
    ['a failure and a run in progress', 'failed', [...failed, keys.started(1)], 1.5, TICK],
    ['a failure whose records have expired', 'failed', [keys.exists(1, { failing: at(0) })], 0.5],
    [
      'a failure and a success that the note lacks',
      'ok',
      [...failed, keys.exists(1, { failing: at(0) }), ...keys.run(1)],
      2.5,
    ],
    ['a failure and runNow()', 'ok', [...failed, ranNow(0)], 0.5],
    ['a failure and runNow() with a rarer pattern', 'ok', [...succeeded, ...keys.run(1, 'failed'), ranNow(0)], 1.5],
    ['runNow() and a later failure', 'failed', [...failed, ranNow(0), ...keys.run(1, 'failed')], 1.5],
    ['runNow() and a failed repetition', 'failed', [ranNow(0), ...failed], 0.5],
    ['a failure and no later run', 'overdue', failed, 3],
    ['skipped ticks', 'ok', [...succeeded, keys.passed(9, 'skipped', 10)], 10.5],
    ['skipped ticks and no later run', 'overdue', [...succeeded, keys.passed(9, 'skipped', 10)], 12],
    ['an unknown next tick', 'ok', [keys.exists(0), ...succeeded, keys.passed(9, 'skipped')], 999],
    ['a change to a rarer pattern', 'ok', [...succeeded, keys.exists(60)], 30],
    ['a note of an earlier pattern', 'ok', [...keys.run(30), keys.exists(1)], 31],
    ['a run that nobody resumes', 'overdue', [...started, keys.exists(60)], 1.5],
    ['a tick that was reset', 'ok', [...started, keys.exists(60, { ended: at(0), attempt: 1 })], 30],
    ['a run for which a tick has waited a minute', 'ok', started, 2, TICK],
    ['a run for which a tick has waited over a minute', 'overdue', started, 2.01, TICK],
    ['a run of under an hour', 'overdue', started, 59.9, TICK],
    ['a run at its maxHold', 'ok', started, 30, BRIEF],
    ['a run beyond its maxHold', 'overdue', started, 30.01, BRIEF],
    ['a second attempt without maxHold', 'overdue', restarted(2), 3, TICK],
    ['a run that has yet to record the end of a pause', 'ok', [keys.exists(-9), PAUSED], 0.9, TICK],
    ['a second attempt after a pause', 'ok', [...restarted(2), PAUSED], 3, TICK],
    ['a runNow() that hangs after a pause', 'overdue', [keys.exists(1), PAUSED], 3, MANUAL],
    ['a run of an hour', 'stuck', started, 60, TICK],
    ['a long run with maxHold', 'ok', started, 600, LIMITED],
    ['a long run before the next tick', 'ok', [...started, keys.exists(1440)], 600, TICK],
    ['a run that has outlasted its record', 'stuck', [keys.exists(0)], 60, TICK],
    ['a cronJob that has outlasted its record', 'overdue', [keys.exists(0)], 30, { onceKey: keys.ended(0) }],
    ['a second attempt after an hour', 'overdue', restarted(2), 61, BRIEF],
    ['a third attempt within an hour', 'overdue', restarted(3), 60, BRIEF],
    ['a third attempt after an hour', 'stuck', restarted(3), 61, BRIEF],
    ['a 73rd attempt', 'stuck', restarted(73), 61, BRIEF],
    ['a third attempt within maxHold', 'ok', restarted(3), 1440, LIMITED],
    ['a third attempt after maxHold', 'stuck', restarted(3), 1441, LIMITED],
    ['a third attempt before the next tick', 'ok', restarted(3, new ScheduleKeys(at(0), DAY_MS)), 1439, BRIEF],
    ['a third attempt that nobody resumes', 'overdue', restarted(3), 61],
    [
      'a runNow() after three attempts',
      'overdue',
      restarted(3),
      61,
      { metadata: { ...BRIEF.metadata, ...MANUAL.metadata } },
    ],
    ['a runNow() that blocks a tick', 'overdue', succeeded, 5, MANUAL],
    ['a runNow() within maxHold', 'ok', succeeded, 5, { metadata: { ...BRIEF.metadata, ...MANUAL.metadata } }],
    ['a failure and a runNow() in progress', 'failed', failed, 2, MANUAL],
    ['a runNow() of an hour', 'stuck', succeeded, 60, MANUAL],
    ['a plain lock that blocks a tick', 'overdue', succeeded, 600, {}],
    ['a forgotten schedule', undefined, [...failed, FORGOTTEN], 5],
    ['a forgotten schedule that has started', 'ok', [...succeeded, FORGOTTEN, keys.exists(6)], 5],
    ['a forgotten schedule that has run', 'ok', [...succeeded, FORGOTTEN, ...keys.run(5)], 5],
    ['a cronJob with times as keys', undefined, [keys.ended(0)], 5],
  ])('%s is %s', (_, state, records, minute, holder) => {
    const schedules = Object.assign(new Schedules(), { minute });
    // A listing after each record leaves a cached state to be replaced.
    for (const key of records) schedules.record('job', [key]).page();
    if (holder !== undefined) schedules.hold(holder);
    const page = schedules.page();
    expect(page.schedules[0]?.state).toBe(state);
    const copy = restored(chunksOf(schedules.table.beginSnapshot()));
    expect(
      schedules.page(BY_NAME, undefined, new ScheduleListing(copy, { wallMs: () => at(minute) }, ALL_REACHED)),
    ).toEqual(page);
    const why = scheduleOf(inspection(copy, 'job', at(minute), 'all').info, at(minute));
    expect(why?.isForgotten === false ? why.state : undefined).toBe(state);
  });
});

test('a row has the latest run and 20 ticks, and finds the last success behind 99 failures', () => {
  const failures = Array.from({ length: 99 }, (_, tick) => keys.run(tick + 1, 'failed', 'web-2')).flat();
  const note = keys.exists(100, { ended: at(99), attempt: 1, ms: 42, failing: at(99) });
  expect(new Schedules().record('job', [...keys.run(0), ...failures, note]).page().schedules).toMatchObject([
    {
      pattern: '* * * * * UTC',
      lastSuccess: at(0),
      latestRun: { scheduledAt: at(99), outcome: 'failed', host: 'web-2', pid: 7, durationMs: 42 },
      next: at(100),
      ticks: Array.from({ length: 20 }, (_, age) => ({ scheduledAt: at(99 - age), outcome: 'failed' })),
    },
  ]);
});

describe('a name that other jobs share', () => {
  const others = (count: number, from = 0): string[] => Array.from({ length: count }, (_, day) => `day ${from + day}`);
  const keysIn = (table: LockTable): string[] =>
    table.inspectJobs('job', at(0)).completions?.map(({ key }) => key) ?? [];

  test('is listed and counted behind any number of their records', () => {
    const schedules = new Schedules().record('job', [...keys.run(0, 'failed'), ...others(600)]);
    expect(schedules.page({ limit: 1, order: 'state' })).toMatchObject({
      counts: { failed: 1 },
      schedules: [{ state: 'failed', latestRun: { scheduledAt: at(0) } }],
    });
  });

  test('shows the 20 latest records, and the 20 latest of the schedule, also after a snapshot', async () => {
    const kinds = fc.constantFrom('succeeds', 'fails', 'crashes', 'runNow', 'forgotten');
    const steps = fc.array(fc.tuple(kinds, fc.constantFrom(0, 0, 1, 25)), { minLength: 1, maxLength: 25, size: 'max' });
    const property = fc.property(steps, (history) => {
      const all = history.flatMap(([kind, count], tick) => [
        ...{
          succeeds: keys.run(tick),
          fails: keys.run(tick, 'failed'),
          crashes: [keys.started(tick)],
          runNow: [keys.ended(tick), ranNow(tick)],
          forgotten: [`${FORGOTTEN} index=${tick}`],
        }[kind],
        ...others(count, 100 * tick),
      ]);
      const { table } = new Schedules().record('job', all);
      const own = all.filter((key) => !key.startsWith('day'));
      const expected = all.filter((key) => all.slice(-20).includes(key) || own.slice(-20).includes(key)).toReversed();
      expect(keysIn(table)).toEqual(expected);
      expect(keysIn(restored(chunksOf(table.beginSnapshot())))).toEqual(expected);
    });
    await fc.assert(property, { numRuns: 40 });
  });

  test('shows the latest tick that a cronJob has run, but not a backfill or a removed record', () => {
    const backfill = Array.from({ length: 30 }, (_, tick) => keys.ended(-1 - tick));
    const records = [...keys.run(0), keys.exists(1), keys.ended(1), keys.ended(2), ...backfill, ...others(20)];
    const schedules = new Schedules().record('job', records);
    expect(keysIn(schedules.table).slice(20)).toEqual([keys.ended(2), keys.exists(1), keys.ended(0), keys.started(0)]);
    for (const key of [keys.ended(2), keys.exists(1)]) schedules.operate(OP.resetCompletion, 'job', key);
    expect(keysIn(schedules.table).slice(20)).toEqual([keys.ended(0), keys.started(0)]);
  });

  test('has a count of failures before its first tick', () => {
    const { table } = new Schedules().record('job', [keys.exists(1), ...others(30)]);
    expect(scheduleOf(inspection(table, 'job', at(0), 'all').info, at(0))?.failureCount).toBe(0);
  });

  test('can be read although a key has the form of a tick with an impossible date', () => {
    const { table } = new Schedules().record('job', ['2027-13-45T00:00:00.000Z started', ...others(20)]);
    expect(keysIn(table)).toHaveLength(21);
  });
});

test('a row shows a gap, a runNow(), and runs whose own records have expired', () => {
  const gap = noteKey({ type: 'gap', first: at(1), last: at(8) });
  const schedules = Object.assign(new Schedules(), { minute: 10 })
    .record('gap', [...keys.run(0), gap, ...keys.run(9, 'failed'), ranNow(9)])
    .record('job', [keys.exists(0, { ended: at(-1), attempt: 1, ms: 5 })])
    .hold({ onceKey: keys.ended(0) });
  expect(schedules.page().schedules).toMatchObject([
    {
      latestRun: { host: 'console', durationMs: 9 },
      ticks: ['succeeded', 'missed', 'succeeded'].map((outcome) => ({ outcome })),
    },
    { lastSuccess: at(-1), latestRun: { scheduledAt: at(0), outcome: 'running', durationMs: 600_000 } },
  ]);
});

test('a retired note is ignored, and a schedule leaves the index with its last record', () => {
  const [started, failed] = keys.run(0, 'failed');
  const schedules = new Schedules().record('job', keys.run(0, 'failed')).record('job', [keys.exists(60)], 1);
  expect(schedules.page().schedules).toMatchObject([{ state: 'failed', next: at(1) }]);
  schedules.operate(OP.resetCompletion, 'job', failed);
  expect(schedules.page().schedules).toMatchObject([{ state: 'ok' }]);
  for (const key of [started, keys.exists(60)]) schedules.operate(OP.resetCompletion, 'job', key);
  expect(schedules.table.scheduleNames('')).toEqual([]);
});

test('listing 10,000 schedules reads ten times as much as listing 1,000, and no more in one slice', () => {
  const [small = 0, large = 0] = [1000, 10_000].map((count) => {
    const schedules = many(count);
    const read = schedules.table.completionList.bind(schedules.table);
    const reads: number[] = [];
    schedules.table.completionList = (name) => {
      reads[schedules.slices] = (reads[schedules.slices] ?? 0) + 1;
      return read(name);
    };
    const names: string[] = [];
    for (let isMore = true; isMore;) {
      const page = schedules.page(BY_NAME, names.at(-1));
      names.push(...page.schedules.map(({ name }) => name));
      isMore = page.isMore;
    }
    expect([names.length, new Set(names).size]).toEqual([count, count]);
    expect(schedules.page({ limit: 0, order: 'state' }).counts?.ok).toBe(count);
    expect(Math.max(...reads.flat())).toBeLessThanOrEqual(500);
    return reads.reduce((sum, each) => sum + each);
  });
  expect(large / small).toBeCloseTo(10, 1);
});

test('the index of names stays sorted through additions and deletions', async () => {
  const [index, model] = [new SortedNames(), new Set<string>()];
  const toggle = (name: string): void => {
    if (model.delete(name)) return index.delete(name);
    model.add(name);
    index.add(name);
  };
  for (const number of await fc.sample(fc.noBias(fc.nat(5000)), { numRuns: 5000 })) toggle(String(number));
  for (const name of model) if (name > '2' && name < '4') toggle(name);
  const names: string[] = [];
  for (let some = index.from(''); some.length > 0; some = index.from(`${some.at(-1)}\0`)) names.push(...some);
  expect(names).toEqual([...model].sort());
});

test('a scrape runs only the start of a long count, and reports neither an old count nor that of a node that is not ready', () => {
  const [schedules, metrics] = [many(1200), new MetricsRegistry()];
  const later: (() => void)[] = [];
  const clock = { nowMs: () => at(schedules.minute), endOfTurn: (next: () => void) => later.push(next) };
  const isReady = vi.fn<() => boolean>(() => true);
  declareScheduleMetrics(metrics, clock, () => schedules.listing.count(), isReady);
  const scrape = (): string[] => metrics.render().match(/\w+"\} [1-9]\d*/g) ?? [];
  const touchAll = (): void => {
    for (let number = 0; number < 1200; number++) schedules.record(`job/${number}`, [keys.exists(1)]);
  };
  expect([scrape(), scrape(), later.length]).toEqual([[], [], 1]);
  while (later.length > 0) later.pop()?.();
  touchAll();
  schedules.minute = 3;
  expect(scrape()).toEqual(['ok"} 1200']);
  while (later.length > 0) later.pop()?.();
  expect([scrape(), later]).toEqual([['overdue"} 1200'], []]);
  isReady.mockReturnValue(false);
  expect(scrape()).toEqual([]);
  isReady.mockReturnValue(true);
  touchAll();
  schedules.minute = 9;
  expect(scrape()).toEqual([]);
});

test('a pause is listed and counted after a snapshot, and the job is overdue only a minute after its end', () => {
  const schedules = new Schedules().record('job', [...keys.run(0), noteKey({ type: 'paused', until: at(10) })]);
  const options = { minHoldMs: 600_000, metadata: { by: 'ops', 'lockd.schedule': 'pause' } };
  schedules.operate(OP.release, schedules.operate(OP.acquire, 'job', 0, 0, optionsOf(options, 1)));
  const copy = new ScheduleListing(
    restored(chunksOf(schedules.table.beginSnapshot())),
    { wallMs: () => at(5) },
    ALL_REACHED,
  );
  expect(schedules.page(BY_NAME, undefined, copy).schedules).toMatchObject([
    { state: 'ok', pausedUntil: at(10), pausedBy: 'ops' },
  ]);
  const metrics = new MetricsRegistry();
  declareScheduleMetrics(
    metrics,
    { nowMs: () => 0, endOfTurn: () => {} },
    () => copy.count(),
    () => true,
  );
  expect(metrics.render()).toContain('lockd_schedules_paused{state="ok"} 1');
  schedules.operate(OP.unreserve, 'job');
  const states = [5, 10, 11, 12].map((minute) => Object.assign(schedules, { minute }).page().schedules[0]?.state);
  expect(states).toEqual(['overdue', 'ok', 'ok', 'overdue']);
});

describe('the request for schedules', () => {
  const fixture = new AccessFixture({ billing: { see: 'billing/' } });
  const root = fixture.client(ROOT);
  // The fixture's clock is decades behind these ticks, so none is overdue.
  const future = new ScheduleKeys(Date.UTC(2100, 0, 1), 60_000);
  for (const name of ['a', 'billing/Mail', 'billing/tax', 'shop/mail']) {
    root.operate('acquire', name, 0);
    const handle = root.seq;
    for (const key of future.run(0, name > 'billing/t' ? 'failed' : undefined))
      root.operate('complete', handle, key, DAY_MS);
    root.operate('release', handle);
  }
  const ask = (client: Client, query: Partial<ScheduleQuery>, prefix = '', after: string | null = null) => {
    const page = client.result<SchedulePage>('list', prefix, 0, after, null, { limit: 9, order: 'state', ...query });
    return { ...page, schedules: page.schedules.map(({ name }) => name) };
  };

  test('sorts problems first, and selects by text, state, prefix and cursor', () => {
    expect(ask(root, { limit: 3 })).toMatchObject({ schedules: ['billing/tax', 'shop/mail', 'a'], isMore: true });
    expect(ask(root, { contains: 'MAIL', state: 'ok' })).toMatchObject({
      schedules: ['billing/Mail'],
      counts: { failed: 1, ok: 1 },
    });
    expect(ask(root, { order: 'name' }, 'billing/', 'billing/Mail').schedules).toEqual(['billing/tax']);
    expect(ask(root, { order: 'name' }, 'a').schedules).toEqual(['a']);
  });

  test('neither lists nor counts the schedules that the caller may not see', () => {
    expect(ask(fixture.client('billing'), { limit: 2 })).toEqual({
      schedules: ['billing/tax', 'billing/Mail'],
      isMore: false,
      counts: { stuck: 0, overdue: 0, failed: 1, ok: 1 },
    });
  });

  test.each([{ limit: 'x' }, { order: 'age' }, { contains: 1 }, { state: 'fine' }])('rejects %j', (wrong) => {
    expect(kindOf(fixture.client(ROOT).request('list', '', 0, null, null, { ...BY_NAME, ...wrong }))).toBe(
      'LOCKD_PROTOCOL',
    );
  });

  test('lets a later grant and a later read pass a long listing', () => {
    vi.spyOn(ScheduleListing.prototype, 'page').mockImplementationOnce(function* () {
      for (let slice = 0; slice < 10; slice++) yield;
      return { schedules: [], isMore: false };
    });
    const client = fixture.client(ROOT);
    client.send(['list', 8, '', 0, null, null, BY_NAME], ['inspect', 9, 'a'], client.operation('acquire', 'x', 0));
    for (let turn = 0; turn < 10; turn++) fixture.turn();
    expect(client.connection.received.slice(-3).map(([type, id]) => (type === 'result' ? id : type))).toEqual([
      'granted',
      9,
      8,
    ]);
  });
});
