/**
 * Every warning is one of two kinds. A mistake stays until somebody changes the program, so `warnOnce` reports it once.
 * An event can happen again, so `warn` reports it each time, with a rate limit and a count.
 */
import type { ErrorCode } from '../protocol/error-codes.ts';
import { abridged, printable } from '../support/printable.ts';
import type { WarningCode } from './warning-codes.ts';

/** For each code, so that many warnings of one code cannot hide those of another. */
const MAX_KINDS = 100;
/** This many events of one code and subject warn at once. The allowance then grows by one in each interval. */
const BURST = 3;
const INTERVAL_MINUTES = 30;
const MINUTE_MS = 60_000;
const INTERVAL_MS = INTERVAL_MINUTES * MINUTE_MS;
/** Enough to name every tick of an interval, for a job that runs each minute. */
const MAX_LABELS = 40;

/** A registered symbol, because hot reloading may evaluate this module again. */
const MISTAKES: unique symbol = Symbol.for('lockd.mistakes.v1');
/** Registered too, so that the warnings of every copy of the SDK reach the application's log. */
const LOGS: unique symbol = Symbol.for('lockd.warningLogs.v1');

/** Must not throw. */
export type WarningLog = (code: string, text: string) => void;

interface Runtime {
  [LOGS]?: Set<{ readonly key: object; readonly write: WarningLog }>;
  [MISTAKES]?: Map<WarningCode, Set<string | symbol>>;
  readonly console?: { warn(message: string): void };
  readonly process?: {
    readonly emitWarning?: (message: string, options: { readonly type: string; readonly code: string }) => void;
  };
}

/** Each clock has its own rate limits. Its timers must not keep the process alive. */
export interface WarningClock {
  wallMs(): number;
  after(delayMs: number, callback: () => void): () => void;
}

export interface WarningEvent {
  readonly clock: WarningClock;
  /** Each subject, such as a lock's name, has its own rate limit. */
  readonly subject?: string | undefined;
  /** Each kind of a subject's events has its own rate limit too, but takes no room from other subjects. */
  readonly kind?: string | undefined;
  /** Identifies this event in a warning that counts several, as the time of a tick does. */
  readonly label?: string | undefined;
  /** Follows the message, and keeps its line breaks. */
  readonly stack?: string | undefined;
}

/** An error that no call can report keeps its own code. */
type Cause = WarningCode | { readonly code: ErrorCode };

type ByKind = Map<string, RateLimit>;

/** By clock, code, subject and kind. */
const rateLimits = new WeakMap<WarningClock, Map<string, Map<string, ByKind>>>();

/** The log of each client, by its clock. */
const clientLogs = new WeakMap<WarningClock, WarningLog>();
const listeners = new Set<WarningLog>();

/** Also passes each warning to `listener`, until the returned function is called. */
export function onWarning(listener: WarningLog): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Makes the events of a client, which use its `clock`, go only to `write`. */
export function setClientLog(clock: WarningClock, write: WarningLog): void {
  clientLogs.set(clock, write);
}

/**
 * Passes the warnings that belong to no client to `write` instead of emitting them, until the returned function is
 * called. Several logs with one `key` count as one.
 */
export function addWarningLog(key: object, write: WarningLog): () => void {
  const logs = ((globalThis as Runtime)[LOGS] ??= new Set());
  const log = { key, write };
  logs.add(log);
  return () => void logs.delete(log);
}

/** Writes a warning that belongs to no client to each log. Returns whether there is any. */
export function logWarning(code: string, text: string): boolean {
  const logs = new Map(Array.from((globalThis as Runtime)[LOGS] ?? [], ({ key, write }) => [key, write]));
  for (const write of logs.values()) write(code, text);
  return logs.size > 0;
}

/** Emits a process warning, or outside Node prints it on the console. */
export function emitProcessWarning(code: string, text: string): void {
  const { process, console } = globalThis as Runtime;
  if (process?.emitWarning === undefined) console?.warn(`[${code}] LockdWarning: ${text}`);
  else process.emitWarning(text, { type: 'LockdWarning', code });
}

/** Warns once for each code and `kind` of mistake. A message that names a lock needs a `kind` that does not. */
export function warnOnce(code: WarningCode, message: string, kind: string | symbol = message, stack?: string): void {
  const runtime = globalThis as Runtime;
  runtime[MISTAKES] ??= new Map();
  const kinds = entryOf(runtime[MISTAKES], code, () => new Set<string | symbol>());
  if (kinds.has(kind) || kinds.size >= MAX_KINDS) return;
  kinds.add(kind);
  emit(code, abridged(message), stack);
}

/** Whether `warnOnce` has emitted this message, as its own `kind`. */
export function wasWarnedOf(message: string): boolean {
  return [...((globalThis as Runtime)[MISTAKES]?.values() ?? [])].some((kinds) => kinds.has(message));
}

/** Warns of an event. Beyond the rate limit, the event is counted, and a later warning reports the count. */
export function warn(cause: Cause, message: string, event: WarningEvent): void {
  addEvent(typeof cause === 'string' ? cause : cause.code, message, event);
}

/** Reports the counted events of this clock now. Returns whether there were any. */
export function flushWarnings(clock: WarningClock): boolean {
  const subjects = [...(rateLimits.get(clock)?.values() ?? [])].flatMap((bySubject) => [...bySubject.values()]);
  const limits = subjects.flatMap((byKind) => [...byKind.values()]);
  return limits.map((limit) => limit.flush()).includes(true);
}

function addEvent(code: string, message: string, event: WarningEvent): void {
  const { clock, subject = '', kind = '' } = event;
  const byCode = entryOf(rateLimits, clock, () => new Map<string, Map<string, ByKind>>());
  const bySubject = entryOf(byCode, code, () => new Map<string, ByKind>());
  const nowMs = clock.wallMs();
  const isIdle = (limit: RateLimit): boolean => limit.isIdle(nowMs);
  // Further subjects share their rate limits, whose counts name them.
  const isOwn = makeRoom(bySubject, subject, (kinds) => kinds.values().every(isIdle));
  const byKind = entryOf(bySubject, isOwn ? subject : '', (): ByKind => new Map());
  const limit = entryOf(byKind, makeRoom(byKind, kind, isIdle) ? kind : '', () => new RateLimit(code, clock));
  limit.add(message, isOwn ? event : { ...event, label: subject });
}

/** Removes the idle entries of a full map, and returns whether `key` has room in it. */
function makeRoom<Value>(map: Map<string, Value>, key: string, isIdle: (value: Value) => boolean): boolean {
  if (map.has(key)) return true;
  if (map.size >= MAX_KINDS) for (const [each, value] of map) if (isIdle(value)) map.delete(each);
  return map.size < MAX_KINDS;
}

/** A token bucket that counts the events for which it has no token. */
class RateLimit {
  readonly #code: string;
  readonly #clock: WarningClock;
  /** When the whole burst is available again. */
  #fullAtMs = Number.NEGATIVE_INFINITY;
  #count = 0;
  #labels: string[] = [];
  #latest: { readonly message: string; readonly stack: string | undefined; readonly atMs: number } | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(code: string, clock: WarningClock) {
    this.#code = code;
    this.#clock = clock;
  }

  isIdle(nowMs: number): boolean {
    return this.#count === 0 && this.#fullAtMs <= nowMs;
  }

  add(message: string, { label, stack }: WarningEvent): void {
    const atMs = this.#clock.wallMs();
    this.#count += 1;
    this.#latest = { message, stack, atMs };
    if (label !== undefined && this.#labels.length < MAX_LABELS) this.#labels.push(label);
    const waitMs = this.#waitMs(atMs);
    if (waitMs <= 0) this.flush();
    else this.#cancelTimer ??= this.#clock.after(waitMs, () => this.flush());
  }

  flush(): boolean {
    if (this.#latest === undefined) return false;
    const { message, stack, atMs } = this.#latest;
    const nowMs = this.#clock.wallMs();
    // The upper bound matters if the wall clock was set back.
    this.#fullAtMs = Math.min(Math.max(this.#fullAtMs, nowMs) + INTERVAL_MS, nowMs + BURST * INTERVAL_MS);
    const notes = [];
    if (this.#cancelTimer !== undefined) notes.push(this.#countText(nowMs - atMs));
    if (this.#waitMs(nowMs) > 0) notes.push(`repeats are counted, and reported within ${INTERVAL_MINUTES} min`);
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#latest = undefined;
    this.#count = 0;
    this.#labels = [];
    emit(this.#code, notes.length === 0 ? message : `${message} (${notes.join('; ')})`, stack, this.#clock);
    return true;
  }

  #waitMs(nowMs: number): number {
    return Math.min(Math.ceil(this.#fullAtMs - nowMs) - (BURST - 1) * INTERVAL_MS, INTERVAL_MS);
  }

  #countText(ageMs: number): string {
    const minutes = Math.round(ageMs / MINUTE_MS);
    const age = minutes > 0 ? `${minutes} min ago` : 'just now';
    if (this.#count === 1) return `1 time since the last warning, ${age}`;
    const text = `${this.#count} times since the last warning, most recently ${age}`;
    if (this.#labels.length === 0) return text;
    const others = this.#count - this.#labels.length;
    return `${text}: ${this.#labels.join(', ')}${others > 0 ? ` and ${others} more` : ''}`;
  }
}

/** The one exit of all warnings. */
function emit(code: string, message: string, stack: string | undefined, clock?: WarningClock): void {
  const lines = stack?.replace(/[^\n]+/g, (line) => printable(line));
  const text = lines === undefined ? printable(message) : `${printable(message)}: ${lines}`;
  const ownLog = clock && clientLogs.get(clock);
  if (ownLog !== undefined) ownLog(code, text);
  else if (!logWarning(code, text)) emitProcessWarning(code, text);
  for (const listener of listeners) listener(code, text);
}

function entryOf<Key, Value>(
  map: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  create: () => Value,
): Value {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}
