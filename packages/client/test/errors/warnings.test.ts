import { runInNewContext } from 'node:vm';
import { describe, expect, test, vi } from 'vitest';
import { warnOfError, warnOfListenerError } from '../../src/errors/warnings.ts';
import { thrownText, warnOnce } from '../../src/protocol/index.ts';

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
    expect(warningOf(() => warnOfError('failed', thrown()))).toMatch(expected);
  });

  test('shows what a listener has thrown', () => {
    expect(warningOf(() => warnOfListenerError({ platform }))).toContain(platform);
  });
});

test('a warning omits the request that an HTTP client has attached to its error', () => {
  const error = Object.assign(new Error('denied'), { status: 401, config: { headers: { authorization: 'SECRET' } } });
  const warning = inNode(() => warnOfError('failed', error));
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
