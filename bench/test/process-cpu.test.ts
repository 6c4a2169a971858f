import { describe, expect, test } from 'vitest';
import { cpuBetween, parseProcStat, parsePs, readProcessUsage } from '../src/measure/process-cpu.ts';

describe('/proc/<pid>/stat', () => {
  const line = (command: string): string =>
    `4711 (${command}) S 1 4711 4711 0 -1 4194560 1000 0 0 0 250 50 0 0 20 0 11 0 12345 1000000000 2560 18446744073709551615 1 1 0 0 0 0 0`;

  test('the /proc/<pid>/stat parser returns the sum of user and system CPU time, and the resident memory', () => {
    expect(parseProcStat(line('node'), 100, 4096)).toEqual({ cpuSeconds: 3, rssBytes: 2560 * 4096 });
  });

  test('the /proc/<pid>/stat parser accepts a command name with spaces and parentheses', () => {
    expect(parseProcStat(line('a (b) c) S 9'), 100, 4096)).toEqual(parseProcStat(line('node'), 100, 4096));
  });

  test('the /proc/<pid>/stat parser rejects a line with too few fields', () => {
    expect(() => parseProcStat('4711 (node) S 1', 100, 4096)).toThrow('not a line');
  });
});

describe('ps', () => {
  test.each([
    ['  0:01.50  2048\n', 1.5, 2048 * 1024],
    ['12:34.00 10\n', 754, 10 * 1024],
    ['01:02:03 1\n', 3723, 1024],
    ['2-00:00:01 1\n', 172_801, 1024],
  ])('the parser for ps output reads CPU time and resident memory from the line %j', (output, cpuSeconds, rssBytes) => {
    expect(parsePs(output)).toEqual({ cpuSeconds, rssBytes });
  });

  test('the parser for ps output rejects an empty string', () => {
    expect(() => parsePs('')).toThrow('unexpected output of ps');
  });
});

describe('a running process', () => {
  test('the measured CPU time of a process increases when it works', { tags: 'thorough' }, () => {
    const before = readProcessUsage(process.pid);
    const begun = process.cpuUsage();
    // Wait for CPU time, not wall-clock time: on a busy machine, this process may get little CPU.
    while (process.cpuUsage(begun).user < 100_000);
    const after = readProcessUsage(process.pid);
    expect(cpuBetween(before, after)).toBeGreaterThan(0.05);
    expect(after?.rssBytes).toBeGreaterThan(1024 * 1024);
  });

  test('reading the CPU and memory usage of a nonexistent process returns undefined', () => {
    expect(readProcessUsage(2 ** 22 + 7)).toBeUndefined();
    expect(cpuBetween(undefined, readProcessUsage(process.pid))).toBeUndefined();
  });
});
