/**
 * Node's flag --import loads this into a server. No package ships it. It appends each long turn of the event loop, and each garbage
 * collection, to BENCH_PROBE_DIR/<pid>.turns as one line of JSON (see `TurnEvent`).
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PerformanceObserver } from 'node:perf_hooks';
import type { TurnEvent } from './node-probe-client.ts';

const SHORTEST_LOGGED_MS = 4;
/** Its first field is the CPU time of the calling thread in nanoseconds. Unlike elapsed time, it does not grow on a busy machine. */
const SCHEDSTAT = '/proc/thread-self/schedstat';

const directory = process.env['BENCH_PROBE_DIR'];

if (directory !== undefined && process.argv.includes('start')) {
  // Loading the program is not a turn.
  await import('lockd');
  const path = join(directory, `${process.pid}.turns`);
  const log = (event: TurnEvent): void => appendFileSync(path, `${JSON.stringify(event)}\n`);
  const cpuMs = existsSync(SCHEDSTAT)
    ? (): number => Number.parseInt(readFileSync(SCHEDSTAT, 'latin1'), 10) / 1e6
    : (): number => performance.now();
  const wallMs = (): number => performance.timeOrigin + performance.now();
  appendFileSync(path, '');
  new PerformanceObserver((list) => {
    for (const { startTime, duration } of list.getEntries()) {
      const fromMs = performance.timeOrigin + startTime;
      log({ type: 'gc', fromMs, toMs: fromMs + duration });
    }
  }).observe({ entryTypes: ['gc'] });
  let last = { wallMs: wallMs(), cpuMs: cpuMs() };
  setInterval(() => {
    const now = { wallMs: wallMs(), cpuMs: cpuMs() };
    const spentMs = now.cpuMs - last.cpuMs;
    if (spentMs >= SHORTEST_LOGGED_MS) log({ type: 'turn', fromMs: last.wallMs, toMs: now.wallMs, cpuMs: spentMs });
    last = now;
  }, 1).unref();
}
