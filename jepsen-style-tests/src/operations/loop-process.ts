/**
 * Measures a node from inside. `--import` loads it into the node; no package ships it. Four times a second it appends a
 * `ProbeLine` as JSON to the file LOOP_PROBE_DIR/<pid>. It measures the processor time of the node's main thread,
 * because on a busy machine even short work may take long.
 */
import { appendFileSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks';
import { every, monotonicNs, processMs } from '../clock.ts';

/** One synchronous slice of the work of writing or restoring a snapshot. */
export interface Piece {
  readonly what: 'writing' | 'restoring';
  /** CPU time of the main thread, including the garbage collector's incremental marking. */
  readonly ownMs: number;
  /** The part of `ownMs` that was spent in garbage collections. */
  readonly collectingMs: number;
  readonly wallMs: number;
}

/** A node's measurements for the quarter of a second since its previous report. */
export interface ProbeLine {
  /** When the report was written, in nanoseconds of the monotonic clock. */
  readonly atNs: number;
  readonly longestDelayMs: number;
  readonly longestCollectionMs: number;
  /** The longest write to the log, until it was durable. */
  readonly longestWriteMs: number;
  /** How long the main thread was ready to run but had no processor. 0 if the system does not report it. */
  readonly waitedMs: number;
  readonly pieces: readonly Piece[];
}

type Running = (this: unknown, ...args: never[]) => unknown;

const directory = process.env['LOOP_PROBE_DIR'];
const RESOLUTION_MS = 2;
/** Calls that take less CPU time than this are not recorded, because they had no snapshot work to do. */
const PIECE_MIN_MS = 0.05;

/**
 * Returns a function that reads how long this thread has used and waited for a processor. If the system does not report
 * that, it returns the time of the whole process.
 */
function threadTimes(): () => { readonly usedMs: number; readonly waitedMs: number } {
  let file: number | undefined;
  try {
    file = openSync(`/proc/self/task/${process.pid}/schedstat`, 'r');
  } catch {
    file = undefined;
  }
  const text = Buffer.alloc(64);
  return () => {
    // `process.cpuUsage()` also refreshes the thread's CPU time in /proc, which the kernel otherwise updates only at
    // scheduler ticks.
    const { user, system } = process.cpuUsage();
    if (file === undefined) return { usedMs: (user + system) / 1000, waitedMs: 0 };
    const length = readSync(file, text, 0, text.length, 0);
    const [usedNs, waitedNs] = text.toString('latin1', 0, length).split(' ');
    return { usedMs: Number(usedNs) / 1e6, waitedMs: Number(waitedNs) / 1e6 };
  };
}

if (directory !== undefined && process.argv.includes('start')) {
  const file = join(directory, String(process.pid));
  const times = threadTimes();
  let pieces: { what: Piece['what']; startMs: number; endMs: number; ownMs: number }[] = [];
  const timed = (what: Piece['what'], run: Running): Running =>
    function (this: unknown, ...args) {
      const startMs = processMs();
      const { usedMs } = times();
      try {
        return run.apply(this, args);
      } finally {
        const ownMs = times().usedMs - usedMs;
        if (ownMs >= PIECE_MIN_MS) pieces.push({ what, startMs, endMs: processMs(), ownMs });
      }
    };
  const load = async (module: string): Promise<Record<string, { prototype: Record<string, Running> }>> =>
    (await import(new URL(`../../../packages/${module}`, import.meta.url).href)) as never;
  const { SnapshotMaker } = await load('raft/dist/snapshots/snapshot-maker.js');
  const { LockStateMachine } = await load('lockd/dist/storage/lock-state-machine.js');
  const { LogStore } = await load('raft/dist/log/log-store.js');
  if (SnapshotMaker === undefined || LockStateMachine === undefined || LogStore === undefined)
    throw new Error('the probe fits no such build');
  SnapshotMaker.prototype['slice'] = timed('writing', SnapshotMaker.prototype['slice'] as Running);
  const machine = LockStateMachine.prototype;
  machine['beginSnapshot'] = timed('writing', machine['beginSnapshot'] as Running);
  const beginRestore = machine['beginRestore'] as Running;
  machine['beginRestore'] = function (this: unknown): unknown {
    const writer = beginRestore.call(this) as Record<string, Running>;
    return Object.fromEntries(Object.entries(writer).map(([name, run]) => [name, timed('restoring', run)]));
  };

  const persist = LogStore.prototype['persist'] as (this: unknown, ...args: never[]) => Promise<unknown>;
  let longestWriteMs = 0;
  LogStore.prototype['persist'] = async function (this: unknown, ...args) {
    const startMs = processMs();
    try {
      return await persist.apply(this, args);
    } finally {
      longestWriteMs = Math.max(longestWriteMs, processMs() - startMs);
    }
  };

  let collections: { readonly startMs: number; readonly durationMs: number }[] = [];
  new PerformanceObserver((list) => {
    for (const { startTime, duration } of list.getEntries())
      collections.push({ startMs: startTime, durationMs: duration });
  }).observe({ entryTypes: ['gc'] });
  const delay = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delay.enable();
  let { waitedMs } = times();
  every(250, () => {
    const waitedBeforeMs = waitedMs;
    waitedMs = times().waitedMs;
    const line: ProbeLine = {
      atNs: monotonicNs(),
      longestDelayMs: Math.max(0, delay.max / 1e6 - RESOLUTION_MS),
      longestCollectionMs: Math.max(0, ...collections.map(({ durationMs }) => durationMs)),
      longestWriteMs,
      waitedMs: waitedMs - waitedBeforeMs,
      pieces: pieces.map(({ what, startMs, endMs, ownMs }) => {
        const within = collections.filter((collection) => collection.startMs >= startMs && collection.startMs < endMs);
        const collectingMs = within.reduce((sum, { durationMs }) => sum + durationMs, 0);
        return { what, ownMs, collectingMs: Math.min(ownMs, collectingMs), wallMs: endMs - startMs };
      }),
    };
    appendFileSync(file, `${JSON.stringify(line)}\n`);
    delay.reset();
    pieces = [];
    collections = [];
    longestWriteMs = 0;
  });
}
