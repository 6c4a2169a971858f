import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';

/** The lock name that all application processes compete for. Each process also uses a private lock name. */
export const SHARED_NAME = 'shared';
/** The name of the lock that one process (the witness) holds for the whole run, to verify that it is never lost. */
export const ANCHOR_NAME = 'anchor';

type Event =
  /** `grant` is written after a lock was granted, and `release` before it is released. */
  | { readonly type: 'grant' | 'release'; readonly name: string; readonly token: number }
  /** The process has stopped using the lock that all processes compete for. */
  | { readonly type: 'withdrawn' }
  /** The process that holds a lock for the whole run has confirmed with the cluster that it is still the holder. */
  | { readonly type: 'verified' }
  | { readonly type: 'tick' }
  | { readonly type: 'error'; readonly message: string };

export type HistoryEvent = Event & { readonly pid: number; readonly atMs: number };

/** Reads a monotonic clock that all processes of a machine share. */
export function sharedNowMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}

/**
 * Returns a function that appends an event to the history file. All processes append to the same file, so its lines are
 * in real-time order.
 */
export function historyWriter(file: string): (event: Event) => void {
  const descriptor = openSync(file, 'a');
  return (event) => writeSync(descriptor, `${JSON.stringify({ ...event, pid: process.pid, atMs: sharedNowMs() })}\n`);
}

export function createHistory(file: string): void {
  closeSync(openSync(file, 'w'));
}

/** Returns the events in a history file, optionally only those of one type. Ignores an incomplete last line. */
export function readHistory(file: string, type?: Event['type']): HistoryEvent[] {
  const lines = readFileSync(file, 'utf8').split('\n').slice(0, -1);
  const start = `{"type":"${type}"`;
  return lines.flatMap((line) =>
    type === undefined || line.startsWith(start) ? (JSON.parse(line) as HistoryEvent) : [],
  );
}

/**
 * Returns a message for each overlap of two holders, each fencing token that did not increase, and each process error.
 */
export function violationsIn(history: readonly HistoryEvent[]): string[] {
  const violations: string[] = [];
  const latest = new Map<string, { readonly token: number; isHeld: boolean }>();
  for (const event of history) {
    if (event.type === 'error') violations.push(`process ${event.pid}: ${event.message}`);
    if (event.type !== 'grant' && event.type !== 'release') continue;
    const { name, token } = event;
    const before = latest.get(name);
    if (event.type === 'release') {
      if (before?.token === token) before.isHeld = false;
      continue;
    }
    if (before?.isHeld === true) violations.push(`${name}: token ${token} was granted while ${before.token} was held`);
    if (before !== undefined && token <= before.token)
      violations.push(`${name}: token ${token} follows ${before.token}`);
    latest.set(name, { token, isHeld: true });
  }
  return violations;
}

/** Returns the longest gap between consecutive grants of the same lock, among the gaps that end after `sinceMs`. */
export function longestGapMs(history: readonly HistoryEvent[], sinceMs: number): number {
  const grantedMs = new Map<string, number>();
  let longestMs = 0;
  for (const event of history) {
    if (event.type !== 'grant') continue;
    const { name, atMs } = event;
    if (atMs > sinceMs) longestMs = Math.max(longestMs, atMs - (grantedMs.get(name) ?? atMs));
    grantedMs.set(name, atMs);
  }
  return longestMs;
}
