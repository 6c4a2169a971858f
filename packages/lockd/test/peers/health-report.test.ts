import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { condition } from '../../src/explain/conditions.ts';
import { decodeHealthReport, encodeHealthReport } from '../../src/peers/health-report.ts';

const REST = { refusedCount: 7, accessFileHash: null };

test('a node’s health report is truncated to a bounded size, and keeps its first conditions, even unknown ones', () => {
  const first = [{ code: 'new', effect: 'new', message: 'text' }, condition('quota', 'used up', 'billing')];
  const conditions = [...first, ...Array(1000).fill(condition('connectivity', 'x'.repeat(10_000)))];
  const json = encodeHealthReport({ conditions, ...REST });
  expect(json.length).toBeLessThan(200_000);
  expect(decodeHealthReport(json)?.conditions.slice(0, 2)).toEqual(first);
});

test('decodeHealthReport() ignores a malformed report, and drops malformed conditions from a valid one', async () => {
  await fc.assert(
    fc.property(fc.json(), fc.array(fc.jsonValue({ maxDepth: 2 })), (json, conditions) => {
      expect([decodeHealthReport(json), decodeHealthReport(`${json}]`)]).toEqual([undefined, undefined]);
      expect(decodeHealthReport(JSON.stringify({ conditions, ...REST }))).toEqual({ conditions: [], ...REST });
    }),
  );
});
