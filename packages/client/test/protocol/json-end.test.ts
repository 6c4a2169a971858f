import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { endOfJson } from '../../src/protocol/json-end.ts';

test.each([
  ['{"client-token": ', 'hunter2}'],
  ['', 'hunter2'],
  ['{"a": "b" ', '"c": 1}'],
  ['{"a": ', '"b\n"}'],
  ['{"a": 1,', '}'],
  ['{"a" ', '1}'],
  ['{"a": 1} ', 'x'],
  ['{', "'a': 1}"],
  ['{"a": ', '01}'],
  ['{"a": ', '"never closed'],
  ['[1, 2', ''],
  ['[1, 2', '}'],
  ['['.repeat(100_000), ''],
])('endOfJson() locates the syntax error between the valid JSON prefix %j and the rest %j', (right, wrong) => {
  expect(endOfJson(right + wrong)).toBe(right.length);
});

test('endOfJson(), which locates syntax errors, returns the full length for valid JSON', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom('', ' ', '\t', 2), (value, space) => {
      const text = JSON.stringify(value, null, space);
      expect(endOfJson(text)).toBe(text.length);
    }),
  );
});

test('endOfJson(), which locates syntax errors, returns the length of a valid prefix of corrupt JSON', async () => {
  const damaged = fc
    .tuple(fc.jsonValue(), fc.nat(), fc.constantFrom('', '"', ',', '}', 'x', '\n', '\\'))
    .map(([value, at, more]) => {
      const text = JSON.stringify(value);
      return text.slice(0, at % text.length) + more + text.slice((at % text.length) + 1);
    });
  const isJson = (text: string): boolean => {
    try {
      JSON.parse(text);
      return true;
    } catch {
      return false;
    }
  };
  await fc.assert(
    fc.property(damaged, (text) => {
      const end = endOfJson(text);
      expect(endOfJson(text.slice(0, end))).toBe(end);
      if (isJson(text)) expect(end).toBe(text.length);
    }),
  );
});
