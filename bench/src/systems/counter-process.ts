/**
 * A preload script (`node --import`) that counts JavaScript function calls in a server or load generator. On SIGUSR2,
 * it writes the counts since the previous SIGUSR2 to <pid>.counts.json, in the directory given in its URL.
 *
 * After SIGURG, it also counts thread-pool jobs. That needs an async hook, which adds function calls of its own, so
 * read the call counts before sending SIGURG.
 */
import { createHook } from 'node:async_hooks';
import { renameSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { join } from 'node:path';
import type { ProcessCounts } from './node-probe-client.ts';

/** Async resources that run in the thread pool: those of node:fs, and those of classic-level. */
const JOB = /^(FSREQ|FILEHANDLECLOSEREQ|classic_level)/;

const directory = new URL(import.meta.url).searchParams.get('directory') ?? '.';
const session = new Session();
let jobs = 0;

session.connect();
session.post('Profiler.enable');
session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false });

process.on('SIGURG', () => {
  const init = (_id: number, type: string): void => {
    if (JOB.test(type)) jobs++;
  };
  createHook({ init }).enable();
});

process.on('SIGUSR2', () => {
  // Taking the coverage also resets V8's call counters.
  session.post('Profiler.takePreciseCoverage', (error, coverage) => {
    if (error !== null) throw error;
    const calls = new Map<string, number>();
    for (const { url, functions } of coverage.result) {
      // Avoid `path.basename` here, because its calls would appear in the counts.
      const file = url.startsWith('node:') ? url : url.slice(url.lastIndexOf('/') + 1);
      for (const { functionName, ranges } of functions) {
        const name = `${file} ${functionName || '(anonymous)'}`;
        calls.set(name, (calls.get(name) ?? 0) + (ranges[0]?.count ?? 0));
      }
    }
    const path = join(directory, `${process.pid}.counts.json`);
    writeFileSync(`${path}.new`, JSON.stringify({ calls: Object.fromEntries(calls), jobs } satisfies ProcessCounts));
    renameSync(`${path}.new`, path);
    jobs = 0;
  });
});
