/**
 * A preload script (`node --import`) for lockd nodes. It appends each long event loop iteration and each garbage
 * collection to BENCH_PROBE_DIR/<pid>.turns, as one line of JSON (see `TurnEvent`).
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PerformanceObserver } from 'node:perf_hooks';
import { pathToFileURL } from 'node:url';
import type { TurnEvent } from './node-probe-client.ts';

const SHORTEST_LOGGED_MS = 4;
/**
 * The first field of this Linux file is the calling thread's CPU time in nanoseconds. Unlike elapsed time, CPU time is
 * not inflated by other load on the machine.
 */
const SCHEDSTAT = '/proc/thread-self/schedstat';

const directory = process.env['BENCH_PROBE_DIR'];

if (directory !== undefined && process.argv.includes('start')) {
  // Import lockd before the timing starts, so that module loading does not count as a long event loop iteration.
  await import(new URL('../dist/esm/index.js', pathToFileURL(process.argv[1]!)).href);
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
