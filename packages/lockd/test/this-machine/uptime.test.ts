import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { UptimeFile } from '../../src/this-machine/uptime.ts';
import { temporaryDirectory } from '../embed/helpers.ts';

/** A file like /proc/uptime. If `isEmulated`, a descriptor keeps the content that the file had when it was opened. */
function machine(isEmulated: boolean) {
  const path = join(temporaryDirectory(), 'uptime');
  let [nowMs, uptimeMs] = [0.7, 5000];
  const pass = (ms: number, suspendedMs = 0): number => {
    nowMs += ms;
    uptimeMs += ms + suspendedMs;
    const shownMs = Math.floor(uptimeMs / 10) * 10;
    const written = isEmulated ? `${path}.new` : path;
    writeFileSync(written, `${(shownMs / 1000).toFixed(2)} 99.99\n`, { flag: isEmulated || ms === 0 ? 'w' : 'r+' });
    renameSync(written, path);
    return shownMs;
  };
  pass(0);
  const uptime = UptimeFile.open(path, { nowMs: () => Math.floor(nowMs) }) as UptimeFile;
  onTestFinished(() => uptime.close());
  return { path, pass, uptime };
}

test('a fresh uptime is read through one descriptor, until close()', async () => {
  const steps = fc.array(fc.tuple(fc.integer({ min: 1, max: 120 }), fc.constantFrom(0, 0, 60_003)), { size: 'medium' });
  await fc.assert(
    fc.property(steps, (all) => {
      const { path, pass, uptime } = machine(false);
      for (const [quarters, suspendedMs] of all) expect(pass(quarters / 4, suspendedMs)).toBe(uptime.readMs());
      const shownMs = pass(1);
      rmSync(path);
      writeFileSync(path, '99999.00 0.00\n');
      expect(uptime.readMs()).toBe(shownMs);
      uptime.close();
      expect(uptime.readMs()).toBe(99_999_000);
    }),
    { numRuns: 10 },
  );
});

test('the uptime is fresh also if a descriptor repeats its first answer', () => {
  const { pass, uptime } = machine(true);
  for (const [ms, suspendedMs] of [[11], [3], [1000], [1, 60_000]] as const)
    expect(pass(ms, suspendedMs)).toBe(uptime.readMs());
});

test('the uptime follows the monotonic clock while its file cannot be opened, and never goes back', () => {
  const { path, pass, uptime } = machine(true);
  const readWithoutFile = (): number => {
    rmSync(path);
    return uptime.readMs();
  };
  expect(pass(3005)).toBe(readWithoutFile());
  expect(pass(5, 1000)).toBe(uptime.readMs());
  expect(readWithoutFile()).toBe(9010);
});

test('a missing or empty file has no uptime', () => {
  const path = join(temporaryDirectory(), 'uptime');
  expect(UptimeFile.open(path, { nowMs: () => 0 })).toBeUndefined();
  writeFileSync(path, '');
  expect(UptimeFile.open(path, { nowMs: () => 0 })).toBeUndefined();
});
