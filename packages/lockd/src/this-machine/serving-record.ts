/**
 * The serving record: a file in which the node of `embed({ peers: 'this-machine' })` stores the time until which it may
 * acknowledge requests.
 *
 * Its times are in *machine time*: a millisecond clock that continues across the processes that use one data directory.
 * Machine time can run slower than real time, but never faster, apart from `uncertaintyMs`.
 */
import { createHash } from 'node:crypto';

/** Access to the machine's clocks and to the serving record's file, which all outlast a process. */
export interface Machine {
  /** Returns the host name, a space, and the identity of this copy of the data directory. */
  home(): string;
  /** Identifies the current boot. Empty if the system has no such ID. */
  readonly bootId: string;
  /** Time since the boot, including suspension, rounded down to a multiple of `uptimeResolutionMs`. */
  uptimeMs(): number;
  /** Granularity of `uptimeMs()`. It must be a divisor of 1,000. */
  readonly uptimeResolutionMs: number;
  /** Returns undefined if the file is missing or unreadable. */
  readRecord(): string | undefined;
  /**
   * Overwrites the start of the file, or throws. Once it has returned, only a reboot can lose the write. A write that
   * fails or is interrupted may leave a part of the text.
   */
  writeRecord(text: string): void;
  /** Throws unless the file is gone afterwards. */
  removeRecord(): void;
}

/** The values of the machine's wall clock and uptime at one instant. */
export interface Reading {
  readonly bootId: string;
  readonly wallMs: number;
  readonly uptimeMs: number;
  readonly resolutionMs: number;
}

/** A clock reading together with its machine time, the clock that continues across restarts of the node. */
export interface Moment extends Reading {
  readonly timeMs: number;
  /**
   * Elapsed system uptime that has not been added to `timeMs` yet. It is carried over to the next clock reading, so
   * that rounding errors do not accumulate. Negative after the uptime has gone back.
   */
  readonly carryMs: number;
}

/** When a request began to wait, or when the lease of a keyed lock was last extended. */
export type RecordedRequest = readonly [session: number, handle: number, generation: number, startMs: number];

export interface ServingRecord {
  readonly home: string;
  /** The serving record is valid only if the log's last entry has one of these terms. */
  readonly terms: readonly number[];
  readonly at: Moment;
  /** The node has acknowledged nothing that arrived after this time. */
  readonly untilMs: number;
  /** Machine times at which the log's step count and minute count were 0 (see `LogTime`). */
  readonly stepOriginMs: number;
  readonly minuteOriginMs: number;
  /**
   * When each session was last renewed, and when each lock request began. A session or request that is not listed is
   * treated as if that had happened at `untilMs`.
   */
  readonly sessions: readonly (readonly [session: number, heardMs: number])[];
  readonly requests: readonly RecordedRequest[];
}

/** This string is part of the checksum's input, so a record in another format fails the check. */
const FORMAT = 'lockd serving record';

/** Returns a line with a checksum and JSON. */
export function encodeRecord(record: ServingRecord): string {
  const json = JSON.stringify(record);
  return `${checksumOf(json)} ${json}\n`;
}

/**
 * Decodes the first line of the file, and ignores leftovers of longer, earlier records after it. Returns undefined if
 * the line is torn or damaged.
 */
export function decodeRecord(text: string): ServingRecord | undefined {
  const [, checksum, json] = /^(\w+) ([^\n]*)\n/.exec(text) ?? [];
  return json !== undefined && checksum === checksumOf(json) ? (JSON.parse(json) as ServingRecord) : undefined;
}

function checksumOf(json: string): string {
  return createHash('sha256').update(FORMAT).update(json).digest('hex').slice(0, 16);
}

/**
 * Returns the machine time at `reading`. It advances from `earlier` by the elapsed wall-clock time or the elapsed
 * uptime, whichever is smaller.
 */
export function momentAfter(earlier: Moment, reading: Reading): Moment {
  // On macOS, the uptime is a difference of two rounded wall-clock times, so a clock step can put it back by one unit.
  const isRebooted = reading.bootId !== earlier.bootId || reading.uptimeMs < earlier.uptimeMs - reading.resolutionMs;
  const byUptimeMs = isRebooted ? reading.uptimeMs : reading.uptimeMs - earlier.uptimeMs + earlier.carryMs;
  const creditMs = Math.max(0, Math.min(reading.wallMs - earlier.wallMs, byUptimeMs));
  const carryMs = Math.min(byUptimeMs - creditMs, reading.resolutionMs);
  // This runs in every turn, and V8 is slow to add properties to a spread object.
  const { bootId, wallMs, uptimeMs, resolutionMs } = reading;
  return { bootId, wallMs, uptimeMs, resolutionMs, timeMs: earlier.timeMs + creditMs, carryMs };
}

/** Whether both clocks show that less than `lengthMs` has passed since `earlier`, and neither has gone back. */
export function isWithin(earlier: Reading, reading: Reading, lengthMs: number): boolean {
  const elapsed = [reading.wallMs - earlier.wallMs, reading.uptimeMs - earlier.uptimeMs];
  return elapsed.every((elapsedMs) => elapsedMs >= 0 && elapsedMs < lengthMs);
}

/** Returns the host name in a {@link Machine.home}. */
export function hostNameIn(home: string): string {
  return home.slice(0, Math.max(0, home.indexOf(' ')));
}

/**
 * Whether the record was written on this machine, for this copy of the data directory. Within one boot the host name
 * does not count, because each container has its own.
 */
export function isAtHome({ home, at }: ServingRecord, machine: Machine): boolean {
  if (machine.bootId === '' || machine.bootId !== at.bootId) return home === machine.home();
  const directoryIn = (text: string): string => text.slice(hostNameIn(text).length);
  return directoryIn(home) === directoryIn(machine.home());
}

/**
 * Whether `reading` has another boot ID, and that boot was already running at the time of `earlier`. The two readings
 * are then from different hosts with the same name.
 */
export function isOtherHost(earlier: Reading, reading: Reading): boolean {
  return reading.bootId !== earlier.bootId && reading.uptimeMs > reading.wallMs - earlier.wallMs;
}

/**
 * Upper bound for how far a jump of the wall clock can put machine time ahead of real time: one uptime resolution for
 * `carryMs`, and one for rounding. Without a boot ID, as on macOS, the time of the boot is rounded too.
 */
export function uncertaintyMs({ bootId, resolutionMs }: Reading): number {
  return (bootId === '' ? 3 : 2) * resolutionMs;
}
