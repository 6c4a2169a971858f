import { readFileSync, rmSync } from 'node:fs';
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
export function nodeFlagForProbe(probe: 'node-probe-process' | 'turn-timer-process'): string {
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
export async function readNodeMemory(probeDirectory: string, pid: number): Promise<NodeMemory> {
  const path = join(probeDirectory, `${pid}.memory.json`);
  rmSync(path, { force: true });
  process.kill(pid, 'SIGUSR2');
  let memory: NodeMemory | undefined;
  await waitUntil(
    `memory of process ${pid}`,
    () => {
      try {
        memory = JSON.parse(readFileSync(path, 'utf8')) as NodeMemory;
        return true;
      } catch {
        return false;
      }
    },
    60_000,
    20,
  );
  return memory as NodeMemory;
}
