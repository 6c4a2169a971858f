import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { largestSessionTtlMs, recordSessionTtl } from '../../../src/embed/kubernetes/session-ttls.ts';

test('a pod reports the longest session TTL that any of its clients has recorded, rounded up', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-ttls-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  mkdirSync(join(dataDir, 'log'));
  expect([dataDir, join(dataDir, 'absent')].map(largestSessionTtlMs)).toEqual([undefined, undefined]);
  const reported = [9000, 60_000.2, 15_000].map((ttlMs) => {
    recordSessionTtl(dataDir, ttlMs);
    return largestSessionTtlMs(dataDir);
  });
  expect(reported).toEqual([9000, 60_001, 60_001]);
});
