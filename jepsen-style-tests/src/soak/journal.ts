/**
 * All processes of a cluster append to one journal. The writes are synchronous, so they survive kill -9, and an effect
 * never precedes its cause. The checks read the file as a stream.
 */
import { createReadStream, openSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { monotonicNs } from '../clock.ts';

/** What a fault does, and thus which warnings and errors it explains. */
export type Cause = 'stop' | 'outage' | 'disk' | 'wipe';

/** A tick of a schedule, or a key of a `once` job. */
export interface JobId {
  readonly name: string;
  /** The tick as an ISO date, or the key. */
  readonly key: string;
}

export interface Resources {
  readonly rssBytes: number;
  /** Of the application's thread. */
  readonly heapBytes: number;
  readonly descriptors: number | undefined;
  readonly diskBytes: number;
}

export type Entry =
  | {
      readonly type: 'enter';
      readonly owner: string;
      readonly name: string;
      readonly token: number;
      readonly limit: number | undefined;
      readonly askedNs: number;
      readonly heldNs: number;
    }
  /** Written during a long hold, because a killed holder writes no `leave`. */
  | { readonly type: 'held'; readonly owner: string; readonly heldNs: number }
  /** `heldNs` is the last instant at which `held` was true. */
  | { readonly type: 'leave'; readonly owner: string; readonly heldNs: number; readonly isLost: boolean }
  /** A lock of a new name was granted, so the session's earlier requests are committed. */
  | { readonly type: 'served'; readonly askedNs: number }
  | (JobId & { readonly type: 'started'; readonly isTick: boolean; readonly token: number })
  | (JobId & { readonly type: 'finished' })
  /** `once` has resolved. */
  | (JobId & { readonly type: 'recorded' })
  /** `onError` or the schedule's records show that the tick has failed, or was skipped. */
  | (JobId & { readonly type: 'reported' })
  /** The tick is due and the process is served, but nobody holds or requests the schedule's lock. */
  | (JobId & { readonly type: 'idle' })
  /** An item of `each`. Even one that has only begun may have had its effect. */
  | { readonly type: 'item-begun' | 'item-done'; readonly tick: string; readonly item: number }
  /** `each` has resolved or rejected. */
  | { readonly type: 'batch-left' }
  /** No tick may start before `untilNs`. A later entry replaces this one. */
  | { readonly type: 'paused'; readonly name: string; readonly untilNs: number }
  | { readonly type: 'session-lost' | 'stopping' | 'closed' | 'records-wiped' }
  /** `kind` is the source and the code, as in `warning LOCKD_LOST`. */
  | { readonly type: 'message'; readonly kind: string; readonly text: string }
  /** A fault begins. Without causes: the applications have recovered from it. */
  | { readonly type: 'fault'; readonly causes: readonly Cause[] }
  | { readonly type: 'overload'; readonly sinceNs: number }
  | (Resources & { readonly type: 'sample' });

/** `by` is the writer's name and process ID, as in `n1.4711`. */
export type Stamped = Entry & { readonly by: string; readonly atNs: number };

export type Journal = (entry: Entry) => void;

export function openJournal(path: string, name: string): Journal {
  const file = openSync(path, 'a');
  const by = `${name}.${process.pid}`;
  // The line break comes first, so that a write that kill -9 cuts short does not damage the next one.
  return (entry) => void writeSync(file, `\n${JSON.stringify({ atNs: monotonicNs(), by, ...entry })}`);
}

export function messageOf(source: 'error' | 'onError' | 'warning', error: unknown): Entry {
  const { code, name, message } = error as NodeJS.ErrnoException;
  return { type: 'message', kind: `${source} ${code ?? name}`, text: message };
}

/** The name that a process shares with its predecessors. */
export function nameOf(by: string): string {
  return by.replace(/\..*/, '');
}

export async function* readJournal(path: string): AsyncGenerator<Stamped> {
  for await (const line of createInterface({ input: createReadStream(path, 'utf8') })) {
    try {
      yield JSON.parse(line) as Stamped;
    } catch {
      // The writer was killed before it could act on this entry.
    }
  }
}
