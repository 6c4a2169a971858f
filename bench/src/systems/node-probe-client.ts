import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { pause, waitUntil } from '../processes/children.ts';

/** The memory of a node's process after a full garbage collection, in bytes. */
export interface NodeMemory {
  readonly rss: number;
  readonly heapUsed: number;
  readonly external: number;
}

/** A line that turn-timer-process.ts writes. Times are milliseconds since 1970. */
export type TurnEvent = { readonly fromMs: number; readonly toMs: number } & (
  | { readonly type: 'gc' }
  | { readonly type: 'turn'; readonly cpuMs: number }
);

/** Time for a node to log its last turn and garbage collection. */
const LOG_DELAY_MS = 200;

/** The flag for `node` that loads one of the built probes into a server. */
export function nodeFlagForProbe(probe: 'node-probe-process' | 'turn-timer-process' | 'counter-process'): string {
  return `--import=${pathToFileURL(join(import.meta.dirname, '..', '..', 'dist', 'systems', `${probe}.js`)).href}`;
}

/** Returns the CPU time of a node's longest turn that began after `sinceMs`, without its share of garbage collection. */
export async function readLongestTurnMs(probeDirectory: string, pid: number, sinceMs: number): Promise<number> {
  await pause(LOG_DELAY_MS);
  const events = readFileSync(join(probeDirectory, `${pid}.turns`), 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as TurnEvent)
    .filter(({ fromMs }) => fromMs >= sinceMs);
  const collections = events.filter(({ type }) => type === 'gc');
  let longestMs = 0;
  for (const turn of events) {
    if (turn.type !== 'turn' || turn.cpuMs <= longestMs) continue;
    let collectingMs = 0;
    for (const { fromMs, toMs } of collections)
      collectingMs += Math.max(0, Math.min(toMs, turn.toMs) - Math.max(fromMs, turn.fromMs));
    longestMs = Math.max(longestMs, turn.cpuMs * (1 - collectingMs / (turn.toMs - turn.fromMs)));
  }
  return longestMs;
}

/**
 * Collects garbage in a node that has the probe, and reads its memory. That stops the node for a while, so it must not
 * happen during a measurement.
 */
export function readNodeMemory(probeDirectory: string, pid: number): Promise<NodeMemory> {
  return askProbe(probeDirectory, pid, 'memory');
}

/** What counter-process.ts has counted. `calls` has the calls of each function, by file and name. */
export interface ProcessCounts {
  readonly calls: Readonly<Record<string, number>>;
  readonly jobs: number;
}

/** The flag for `node` that lets `takeCounts` read a process through `directory`. */
export function nodeFlagForCounter(directory: string): string {
  return `${nodeFlagForProbe('counter-process')}?directory=${encodeURIComponent(directory)}`;
}

/** Returns what a process has counted since the last call. */
export function takeCounts(directory: string, pid: number): Promise<ProcessCounts> {
  return askProbe(directory, pid, 'counts');
}

async function askProbe<Answer>(directory: string, pid: number, subject: 'memory' | 'counts'): Promise<Answer> {
  const path = join(directory, `${pid}.${subject}.json`);
  rmSync(path, { force: true });
  process.kill(pid, 'SIGUSR2');
  // The probe renames the file into place when it is complete.
  await waitUntil(`${subject} of process ${pid}`, () => existsSync(path), 60_000, 20);
  return JSON.parse(readFileSync(path, 'utf8')) as Answer;
}
