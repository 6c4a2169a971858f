import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { DEFAULT_SESSION_TTL_MS } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { largestSessionTtlMs, recordSessionTtl } from '../../../src/embed/discovery/session-ttls.ts';
import { temporaryDirectory } from '../helpers.ts';

test('an instance reports the longest session TTL that any of its clients has recorded, rounded up', () => {
  const dataDir = temporaryDirectory();
  mkdirSync(join(dataDir, 'log'));
  expect([dataDir, join(dataDir, 'absent')].map(largestSessionTtlMs)).toEqual([undefined, undefined]);
  const reported = [9000, 60_000.2, 15_000].map((ttlMs) => {
    recordSessionTtl(dataDir, ttlMs);
    return largestSessionTtlMs(dataDir);
  });
  expect(reported).toEqual([9000, 60_001, 60_001]);
});

test('the default session TTL is recorded, an invalid one is not, and a failed write is an error', () => {
  const dataDir = temporaryDirectory();
  for (const invalid of ['x', 1, '9999h']) recordSessionTtl(dataDir, invalid);
  expect(largestSessionTtlMs(dataDir)).toBeUndefined();
  recordSessionTtl(dataDir, undefined);
  expect(largestSessionTtlMs(dataDir)).toBe(DEFAULT_SESSION_TTL_MS);
  const other = temporaryDirectory();
  recordSessionTtl(other, '');
  expect(largestSessionTtlMs(other)).toBe(DEFAULT_SESSION_TTL_MS);
  expect(() => recordSessionTtl(join(dataDir, 'missing'), '5s')).toThrow('cannot write');
});
