import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { warnOfError, warnOfListenerError } from '../../src/errors/warnings.ts';
import { thrownText } from '../../src/support/thrown.ts';
import { realClock, warningClockOf } from '../../src/time/clock.ts';
import { flushWarnings, warn, warnOnce } from '../../src/warnings/warn.ts';
import { connected, soon } from '../support/setup.ts';

const refused = Object.assign(new Error('connection refused'), { code: 'ECONNREFUSED' });
const cyclic = new Error('again');
cyclic.cause = cyclic;
const revoked = Proxy.revocable({}, {});
revoked.revoke();

function inNode(warn: () => void): string {
  const emitted = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  warn();
  return String(emitted.mock.lastCall?.[0]);
}

function inBrowser(warn: () => void): string {
  const printed = vi.spyOn(console, 'warn').mockImplementation(() => {});
  vi.stubGlobal('process', undefined);
  try {
    warn();
  } finally {
    vi.unstubAllGlobals();
  }
  return String(printed.mock.lastCall?.[0]);
}

describe.each([
  ['Node.js', inNode],
  ['a browser', inBrowser],
])('a warning in %s', (platform, warningOf) => {
  test.each<[string, () => unknown, string | RegExp]>([
    ['a plain object', () => ({ code: 402, message: 'declined' }), '{ message: "declined", code: 402 }'],
    ['a cause', () => new Error('fetch failed', { cause: refused }), /fetch failed.*cause: Error: conn.*ECONNREFUSED/s],
    ['an AggregateError', () => new AggregateError([refused, 'second']), /connection refused.*second/s],
    ['an error of another realm', () => runInNewContext('new Error("far", { cause: 7 })') as unknown, /far.*cause: 7/s],
    ['a stack without the message', () => Object.assign(new Error('why'), { stack: 'f@a.js:1' }), 'why\nf@a.js:1'],
    ['a cycle', () => cyclic, 'cause: [circular]'],
    ['primitives', () => [null, undefined, 7n, Symbol('s')], '[null, undefined, 7, Symbol(s)]'],
    ['a Map', () => new Map([['a', 1]]), '[["a", 1]]'],
    ['a Response', () => Object.create({ status: 503 }) as unknown, 'status: 503'],
    ['an object without a prototype', () => Object.create(null) as unknown, 'failed: {}'],
    ['a value that cannot be read', () => revoked.proxy, '[unreadable]'],
    ['control codes, escaped', () => '\u001b[31m', '\\u001b[31m'],
  ])('shows %s', (_, thrown, expected) => {
    expect(warningOf(() => warnOfError('failed', thrown(), { clock: warningClockOf(realClock) }))).toMatch(expected);
  });

  test('shows what a listener has thrown', () => {
    expect(warningOf(() => warnOfListenerError({ platform }))).toContain(platform);
  });
});

test('a warning omits the request that an HTTP client has attached to its error', () => {
  const error = Object.assign(new Error('denied'), { status: 401, config: { headers: { authorization: 'SECRET' } } });
  const warning = inNode(() => warnOfError('failed', error, { clock: warningClockOf(realClock) }));
  expect(warning).toContain('status: 401');
  expect(warning).not.toContain('SECRET');
});

test('the text of an endless or huge value is bounded', () => {
  const endless = (): object => ({
    get cause() {
      return endless();
    },
  });
  for (const value of [endless(), new Uint8Array(1_000_000)]) expect(thrownText(value).length).toBeLessThan(1000);
});

test('the short text of an error adds the cause, unless the message has it', () => {
  expect(thrownText(new Error('failed', { cause: refused }))).toBe('failed (cause: connection refused)');
  expect(thrownText(new Error('a: connection refused', { cause: refused }))).toBe('a: connection refused');
});

test('a warning appears once for each kind, and many kinds of one code do not hide another code', () => {
  const emitted = vi
    .spyOn(process, 'emitWarning')
    .mockImplementation(() => {})
    .mockClear();
  for (let kind = 0; kind < 200; kind++) warnOnce('LOCKD_POD_DELETED', String(kind));
  for (const name of ['a', 'b']) warnOnce('LOCKD_SHARED_PORT', name, 'kind');
  expect(emitted.mock.calls.slice(100)).toEqual([['a', { type: 'LockdWarning', code: 'LOCKD_SHARED_PORT' }]]);
});

describe('warnings of events', () => {
  const MINUTE = 60_000;
  const LIMITED = 'repeats are counted, and reported within 30 min';

  function setUp() {
    const emitted = vi
      .spyOn(process, 'emitWarning')
      .mockImplementation(() => {})
      .mockClear();
    const timers = new Set<{ readonly dueMs: number; readonly callback: () => void }>();
    const time = { nowMs: 0, offsetMs: 0 };
    const clock = {
      wallMs: () => time.nowMs + time.offsetMs,
      after(delayMs: number, callback: () => void) {
        const timer = { dueMs: time.nowMs + delayMs, callback };
        timers.add(timer);
        return () => void timers.delete(timer);
      },
    };
    const pass = (minutes: number): void => {
      for (let minute = 0; minute < minutes; minute++) {
        time.nowMs += MINUTE;
        for (const timer of timers) if (timer.dueMs <= time.nowMs && timers.delete(timer)) timer.callback();
      }
    };
    const lose = (subject: string, label?: string): void => warn('LOCKD_LOST', subject, { clock, subject, label });
    return { clock, time, timers, pass, lose, texts: () => emitted.mock.calls.map(([text]) => String(text)) };
  }
  const countIn = (texts: readonly string[]): number =>
    texts.reduce((sum, text) => sum + Number(/(\d+) times/.exec(text)?.[1] ?? 1), 0);

  test('appear three times, and the count of the others follows without a further event', () => {
    const { pass, lose, texts } = setUp();
    for (const label of ['1st', '2nd', '3rd', '4th', '5th']) lose('a', label);
    lose('b');
    pass(29);
    expect(texts()).toEqual(['a', 'a', `a (${LIMITED})`, 'b']);
    pass(91);
    lose('a');
    expect(texts().slice(4)).toEqual([
      `a (2 times since the last warning, most recently 30 min ago: 4th, 5th; ${LIMITED})`,
      'a',
    ]);
  });

  test('count every event once, within the rate limit', async () => {
    await fc.assert(
      fc.property(fc.array(fc.oneof(fc.nat(2), fc.nat(70)), { size: 'medium' }), (pauses) => {
        const { time, timers, pass, lose, texts } = setUp();
        for (const minutes of pauses) {
          pass(minutes);
          lose('a');
          expect(texts().length).toBeLessThanOrEqual(3 + time.nowMs / (30 * MINUTE));
        }
        pass(30);
        expect([countIn(texts()), timers.size]).toEqual([pauses.length, 0]);
      }),
    );
  });

  test('are not silenced by a clock that is set back', () => {
    const { time, pass, lose, texts } = setUp();
    lose('a');
    time.offsetMs = -1e10;
    lose('a');
    pass(120);
    lose('a');
    expect(texts()).toHaveLength(3);
  });

  test('share one rate limit beyond 100 subjects, until the earlier ones are quiet', () => {
    const { clock, pass, lose, texts } = setUp();
    for (let order = 0; order < 1000; order++) lose(`order/${order}`);
    expect([flushWarnings(clock), flushWarnings(clock)]).toEqual([true, false]);
    expect([texts().length, countIn(texts())]).toEqual([104, 1000]);
    expect(texts().at(-1)).toMatch(/: order\/103, .* order\/142 and 857 more/);
    pass(30);
    for (const name of ['a', 'b']) lose(name);
    expect(texts().slice(104)).toEqual(['a', 'b']);
  });

  test('are all reported when the client has closed', async () => {
    const { texts } = setUp();
    const { world, cluster, client } = await connected({ onReleaseError: undefined });
    for (let count = 0; count < 6; count++) {
      await using _ = await soon(world, client.acquire('a'));
      cluster.take('a', 'stolen');
      await world.settle();
    }
    expect(texts()).toHaveLength(3);
    await soon(world, client.close());
    expect([texts().length, countIn(texts())]).toEqual([4, 6]);
  });
});
