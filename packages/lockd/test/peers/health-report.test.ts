import fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeHealthReport, encodeHealthReport } from '../../src/peers/health-report.ts';
import { condition } from '../../src/support/conditions.ts';

const REST = { refusedCount: 7, accessFileHash: null };

test('a health report is bounded in size, and keeps its first conditions, including those of a later version', () => {
  const first = [{ code: 'new', effect: 'new', message: 'text' }, condition('quota', 'used up', 'billing')];
  const conditions = [...first, ...Array(1000).fill(condition('connectivity', 'x'.repeat(10_000)))];
  const json = encodeHealthReport({ conditions, ...REST });
  expect(json.length).toBeLessThan(200_000);
  expect(decodeHealthReport(json)?.conditions.slice(0, 2)).toEqual(first);
});

test('a malformed report or condition is ignored', () => {
  fc.assert(
    fc.property(fc.json(), fc.array(fc.jsonValue({ maxDepth: 2 })), (json, conditions) => {
      expect([decodeHealthReport(json), decodeHealthReport(`${json}]`)]).toEqual([undefined, undefined]);
      expect(decodeHealthReport(JSON.stringify({ conditions, ...REST }))).toEqual({ conditions: [], ...REST });
    }),
  );
});
