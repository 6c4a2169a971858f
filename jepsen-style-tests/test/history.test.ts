import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import type { HistoryLine } from '../src/history/history-line.ts';
import { parseHistoryLine, readHistory } from '../src/history/history-reader.ts';
import { HistoryWriter } from '../src/history/history-writer.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockd-history-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const line: HistoryLine = {
  client: 'c1',
  op: 'acquire',
  key: 'k',
  owner: 'c1/1',
  token: 41,
  call: 10,
  return: 20,
  result: 'ok',
  holder: null,
};

describe('a history file', () => {
  test('an operation history that is larger than the write buffer is read back from its file complete and in order', async () => {
    const path = join(directory, 'history-long.jsonl');
    const writer = new HistoryWriter(path, { maxBufferedBytes: 100_000 });
    for (let token = 1; token <= 5000; token++) await writer.write({ ...line, token, queued: 15, mode: 'shared' });
    await writer.close();
    const lines = await readHistory(path);
    expect(lines).toHaveLength(5000);
    expect(lines[4999]).toEqual({ ...line, token: 5000, queued: 15, mode: 'shared' });
    expect(Object.keys(JSON.parse(readFileSync(path, 'utf8').split('\n')[0] as string)).slice(0, 9)).toEqual([
      'client',
      'op',
      'key',
      'owner',
      'token',
      'call',
      'return',
      'result',
      'holder',
    ]);
  });

  test('reading a history file preserves the order of nanosecond timestamps above 2^53', async () => {
    const path = join(directory, 'history-old-clock.jsonl');
    const sinceNs = 1_765_000_000_000_000_000;
    const at = (call: number): object => ({ ...line, call: sinceNs + call * 1e6, return: sinceNs + call * 1e6 + 5e5 });
    writeFileSync(path, [at(1), at(2)].map((value) => JSON.stringify(value)).join('\n'));
    const [first, second] = await readHistory(path);
    expect(first?.return).toBeLessThan(second?.call as number);
  });

  test('reading an invalid history file throws an error with the file name, the line number and the cause', async () => {
    const path = join(directory, 'history-bad.jsonl');
    writeFileSync(path, `${JSON.stringify(line)}\n\n${JSON.stringify({ ...line, result: 'maybe' })}\n`);
    await expect(readHistory(path)).rejects.toThrow(/history-bad\.jsonl:3: "result" must be one of ok, fail, unknown/);
  });
});

describe('history line validation', () => {
  const cases: readonly (readonly [string, object | string, RegExp])[] = [
    ['that is not JSON', '{', /not JSON/],
    ['without a client', { ...line, client: '' }, /"client" must be a non-empty string/],
    ['with a fractional timestamp', { ...line, call: 1.5 }, /"call" must be a whole number of nanoseconds/],
    ['that returns before it is called', { ...line, return: 5 }, /"return" must not be before "call"/],
    ['with an unknown result and a return time', { ...line, result: 'unknown' }, /"return" must be null/],
    ['with a known result and no return time', { ...line, return: null }, /"return" must be an instant/],
    ['that grants without a token', { ...line, token: null }, /"token" must be set/],
    ['with an unknown operation', { ...line, op: 'steal' }, /"op" must be one of/],
    ['with an expiry whose result is not "unknown"', { ...line, op: 'expire', token: null }, /"result" of an expire/],
    [
      'with an unknown refusal reason',
      { ...line, result: 'fail', token: null, because: 'mood' },
      /"because" must be one of/,
    ],
  ];
  for (const [name, value, message] of cases) {
    test(`the history file parser rejects a malformed line (a line ${name})`, () => {
      expect(() => parseHistoryLine(typeof value === 'string' ? value : JSON.stringify(value), 'h:1')).toThrow(message);
    });
  }
});
