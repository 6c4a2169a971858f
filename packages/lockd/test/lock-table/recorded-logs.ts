/**
 * The files `fixtures/level-N.jsonl.gz`. Each line is one log of a cluster at that level, with the results that the
 * code of a release gave for it. `node scripts/keep-logs.ts` writes them.
 */
import { existsSync, readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { recordingSink } from './recording-sink.ts';

/** What a log can read from the table between two entries. A leader decides by the last two what to propose. */
const READS = {
  stateHash: (table: LockTable) => table.stateHash(),
  mayDeadlock: (table: LockTable) => table.mayDeadlock,
  steps: (table: LockTable) => table.steps ?? null,
};

/** An entry that raises the level, an entry with a command, or a read. */
export type LogStep<Command = string> =
  | { readonly level: number }
  | { readonly term: number; readonly command: Command }
  | { readonly read: keyof typeof READS };

export interface RecordedLog {
  readonly name: string;
  /** Commands are hexadecimal. */
  readonly steps: readonly LogStep[];
  /** One for each step: the calls of the sink, or the value that was read. */
  readonly results: readonly unknown[];
}

export function fileOf(level: number): URL {
  return new URL(`fixtures/level-${level}.jsonl.gz`, import.meta.url);
}

export function recordedLogs(level: number): RecordedLog[] {
  if (!existsSync(fileOf(level))) return [];
  const lines = gunzipSync(readFileSync(fileOf(level)))
    .toString()
    .trimEnd()
    .split('\n');
  return lines.map((line) => JSON.parse(line) as RecordedLog);
}

/** Applies the steps to an empty table, and returns their results as JSON stores them. */
export function replay(table: LockTable, steps: readonly LogStep[]): unknown[] {
  const sink = recordingSink();
  let term = 1;
  const results = steps.map((step) => {
    if ('read' in step) return READS[step.read](table);
    if ('level' in step) {
      table.raiseLevel(step.level, table.index + 1, term);
    } else {
      ({ term } = step);
      table.applyEntry(Uint8Array.from(Buffer.from(step.command, 'hex')), table.index + 1, term, sink);
    }
    return sink.take();
  });
  return JSON.parse(JSON.stringify(results)) as unknown[];
}
