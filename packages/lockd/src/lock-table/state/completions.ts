import { isScheduleRecord, noteOf, showsSchedule, tickRecordType } from '@lockd/client/schedule-format';
import { completionBytes } from './footprint.ts';
import { latchKey } from './latches.ts';
import type { Completion, CompletionList, TableState } from './state.ts';

/** Length of the unit that one `count-minute` command in the log represents. */
export const MINUTE_MS = 60_000;

/** Returns the key of a completion record. It contains the name, because two names may use the same `once` key. */
export function completionKey(name: string, onceKey: string): string {
  // The length keeps ('a', 'bc') and ('ab', 'c') apart.
  return `${name.length}:${name}${onceKey}`;
}

/** Returns the name in a key that `completionKey` has made. */
function nameIn(key: string): string {
  const start = key.indexOf(':') + 1;
  return key.slice(start, start + Number.parseInt(key, 10));
}

/** Extracts the lock or latch name from the key of a job completion record or latch record. */
export function recordName(key: string): string {
  const prefix = latchKey('');
  return key.startsWith(prefix) ? key.slice(prefix.length) : nameIn(key);
}

/** Extracts the `once` job key from a key that `completionKey` has made. */
export function onceKeyIn(key: string): string {
  return key.slice(key.indexOf(':') + 1 + Number.parseInt(key, 10));
}

/**
 * Stores for `keepMs` that a job is done, or which `keys` a latch has counted. Returns undefined if the table has no
 * room for another record.
 */
export function complete(state: TableState, key: string, keepMs: number, keys?: Set<string>): Completion | undefined {
  const before = state.completions.get(key);
  if (before !== undefined) {
    // Replacing a completion record needs no update of the memory estimate: the new record has the same size, and a
    // latch keeps the same set of keys.
    remove(state, before);
  } else if (state.completions.size >= state.limits.maxCompletions) {
    return undefined;
  } else {
    state.countRecords(key, 1, completionBytes({ key, keys }));
  }
  const { index, minutes, freshStamp } = state;
  const completion: Completion = {
    key,
    keepMs,
    generation: index,
    minute: minutes,
    stamp: freshStamp,
    keys,
    older: undefined,
    newer: undefined,
  };
  state.completions.set(key, completion);
  link(state, completion);
  noteChange(state, completion);
  state.sink.deadlineStarted('once', 0, 0, key, keepMs, completion.generation);
  return completion;
}

/**
 * Returns how long a new leader must still keep a completion record. The result is never too short. It is too long by
 * any time that no leader recorded in the log.
 */
export function restMs(state: TableState, completion: Completion): number {
  // Subtract two minutes: the record may have been written late in its first minute, and its client may have received
  // the response in the second.
  const ageMinutes = Math.max(0, state.minutes - completion.minute - 2);
  return Math.max(0, completion.keepMs - ageMinutes * MINUTE_MS);
}

export function dropCompletion(state: TableState, completion: Completion): void {
  state.countRecords(completion.key, -1, -completionBytes(completion));
  remove(state, completion);
}

function remove(state: TableState, completion: Completion): void {
  state.touchCompletion(completion);
  state.completions.delete(completion.key);
  unlink(state, completion);
  noteChange(state, completion);
  state.sink.deadlineEnded('once', 0, 0, completion.key);
}

function noteChange(state: TableState, { key }: Completion): void {
  state.changeListener?.changed(recordName(key));
}

/** Adds a job completion record to the per-lock list that `inspect` reads, as its newest element. */
export function link(state: TableState, completion: Completion): void {
  if (completion.keys !== undefined) return;
  const name = nameIn(completion.key);
  let list = state.completionsByName.get(name);
  if (list === undefined) {
    list = {
      newest: completion,
      count: 0,
      scheduleCount: 0,
      ofSchedule: undefined,
      lastEnd: undefined,
      failures: undefined,
    };
    state.completionsByName.set(name, list);
  } else {
    completion.older = list.newest;
    list.newest.newer = completion;
    list.newest = completion;
  }
  list.count++;
  const record = { key: onceKeyIn(completion.key) };
  if (!isOfSchedule(record.key)) {
    if (tickRecordType(record.key) === 'finished' && completion.key > (list.lastEnd?.key ?? ''))
      list.lastEnd = completion;
    return;
  }
  (list.ofSchedule ??= []).push(completion);
  if (!showsSchedule(record)) return;
  if (++list.scheduleCount === 1) state.scheduleNames.add(name);
  if (isFailure(completion)) (list.failures ??= []).push(completion);
}

function isOfSchedule(onceKey: string): boolean {
  return isScheduleRecord({ key: onceKey }) || noteOf(onceKey) !== undefined;
}

function isFailure({ key }: Completion): boolean {
  const type = tickRecordType(onceKeyIn(key));
  return type === 'failed' || type === 'crashed';
}

function unlink(state: TableState, completion: Completion): void {
  const { key, keys, older, newer } = completion;
  if (keys !== undefined) return;
  const name = nameIn(key);
  const list = state.completionsByName.get(name) as CompletionList;
  list.count--;
  if (list.scheduleCount > 0 && showsSchedule({ key: onceKeyIn(key) }) && --list.scheduleCount === 0)
    state.scheduleNames.delete(name);
  if (list.lastEnd === completion) list.lastEnd = undefined;
  if (list.ofSchedule !== undefined && isOfSchedule(onceKeyIn(key)))
    list.ofSchedule.splice(list.ofSchedule.indexOf(completion), 1);
  // The `indexOf` is cheap: completion records expire oldest first, so this record is near the front of `failures`.
  if (list.failures !== undefined && isFailure(completion)) list.failures.splice(list.failures.indexOf(completion), 1);
  if (older !== undefined) older.newer = newer;
  if (newer !== undefined) newer.older = older;
  else if (older !== undefined) list.newest = older;
  else state.completionsByName.delete(name);
}
