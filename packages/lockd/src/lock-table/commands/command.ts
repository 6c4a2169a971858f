import { type MsgpackRules, readMsgpack } from '@lockd/client/protocol';
import { Packr } from 'msgpackr';
import { decodeFlat, FLAT_BYTES_MAX, writeFlat } from './flat-tuple.ts';
import { FIRST_LEVEL } from './levels.ts';
import { FIRST_OPTIONS, hasShape } from './shape.ts';

/**
 * First element of every command. Numbers are never reused.
 *
 * An encoded command starts with a byte that says which cluster level introduced it (levels.ts). Then comes one of the tuples below as MessagePack. To change
 * what a command means, add a new level. The old level keeps its meaning.
 */
export const OP = {
  acquire: 1,
  acquireAll: 2,
  release: 3,
  cancel: 4,
  extend: 5,
  downgrade: 6,
  upgrade: 7,
  setLimit: 8,
  complete: 9,
  close: 10,
  confirm: 11,
  unreserve: 12,
  countDown: 13,
  open: 20,
  attach: 21,
  detach: 22,
  endSession: 30,
  endGrant: 31,
  endWait: 32,
  endMaxHold: 33,
  endReserve: 34,
  endOnce: 35,
  continueWork: 36,
  countMinute: 37,
  compareState: 38,
  countStep: 39,
  noteTime: 40,
  endAsking: 41,
  breakDeadlock: 42,
} as const;

/** Commands that level 1 does not know, with the level that introduced them. It is the first byte of the encoded command. */
const LATER_LEVELS: Readonly<Partial<Record<number, number>>> = {
  [OP.confirm]: 2,
  [OP.unreserve]: 2,
  [OP.countDown]: 2,
  [OP.compareState]: 2,
  [OP.countStep]: 2,
  [OP.noteTime]: 2,
  [OP.endAsking]: 2,
  [OP.breakDeadlock]: 2,
};

export { MODE } from './modes.ts';

/** Bits of `flags` in an `open` command. */
export const OPEN_FLAG = { connectionBound: 1, releaseOnDisconnect: 2 } as const;

/**
 * Options of an acquire that is more than a plain exclusive lock. An absent option is 0, an empty list or an empty string (no key of `once` is empty).
 * `permits`: limit of the semaphore in permit mode, or what a latch has to count. `metadata`: key, value, key, value.
 * The options after `onceKey` exist from cluster level 2 on. `confirms`: the owner confirms the grant once it knows of it.
 * `count`: number of permits asked for. `stealAfterMs`: with `steal`, the holders are asked first and have so long to let go.
 */
export type Options = readonly [
  mode: number,
  permits: number,
  maxHoldMs: number,
  minHoldMs: number,
  lockDelayMs: number,
  metadata: readonly string[],
  reenter: readonly number[],
  holding: readonly number[],
  steal: number,
  onceKey: string,
  ...later: readonly [] | readonly [confirms: number, count: number, stealAfterMs: number],
];

/** Operation of a session. It is replicated, and applied at most once. The client has the answers up to `acked`. */
type Operation<Op extends number, Rest extends readonly unknown[]> = readonly [
  op: Op,
  session: number,
  epoch: number,
  seq: number,
  acked: number,
  ...rest: Rest,
];

export type AcquireCommand =
  | Operation<1, [name: string, waitMs: number]>
  | Operation<1, [name: string, waitMs: number, leaseMs: number, options: Options]>;
export type AcquireAllCommand = Operation<
  2,
  [names: readonly string[], waitMs: number, leaseMs: number, options: Options]
>;

export type SessionCommand =
  | AcquireCommand
  | AcquireAllCommand
  | Operation<3, [handle: number]>
  | Operation<4, [handle: number]>
  | Operation<5, [handle: number, leaseMs: number]>
  | Operation<6, [handle: number]>
  | Operation<7, [handle: number]>
  | Operation<8, [name: string, limit: number]>
  | Operation<9, [handle: number, onceKey: string, keepMs: number]>
  | Operation<10, []>
  | Operation<11, [handle: number]>
  | Operation<12, [name: string]>
  | Operation<13, [name: string, key: string, keepMs: number]>;

export type OpenCommand = readonly [
  20,
  nonce: string,
  ttlMs: number,
  openedAfter: number,
  flags: number,
  metadata: readonly string[],
];
export type AttachCommand = readonly [21, session: number, nonce: string, epoch: number];

/** Decided by the leader of `term`. Refused if the entry has another term. */
export type EndCommand =
  | readonly [30, session: number, term: number, seenAttachment: number]
  | readonly [31, session: number, handle: number, term: number, generation: number]
  | readonly [32, session: number, handle: number, term: number]
  | readonly [33, session: number, handle: number, term: number]
  | readonly [34, generation: number, term: number]
  | readonly [35, key: string, generation: number, term: number]
  | readonly [41, session: number, handle: number, term: number]
  /** `waits`: session and handle of each wait, in turn. The first wait is refused. */
  | readonly [42, term: number, waits: readonly number[]];

export type Command =
  | SessionCommand
  | OpenCommand
  | AttachCommand
  /** The connection that attached the session as `epoch` is closed. */
  | readonly [22, session: number, epoch: number]
  | EndCommand
  | readonly [36]
  /** A leader has led for another minute. */
  | readonly [37]
  /** Each replica computes the hash of its state as of this entry. */
  | readonly [38]
  /** A leader has led for another STEP_MS: see steps.ts. */
  | readonly [39]
  /** The leader's wall clock: see time-notes.ts. */
  | readonly [40, wallMs: number];

/** Shape of each command after its op: see shape.ts. */
const SHAPES: readonly (string | undefined)[] = shapes([
  [OP.acquire, 'iiiisi?io'],
  [OP.acquireAll, 'iiiiSiio'],
  [OP.release, 'iiiii'],
  [OP.cancel, 'iiiii'],
  [OP.extend, 'iiiiii'],
  [OP.downgrade, 'iiiii'],
  [OP.upgrade, 'iiiii'],
  [OP.setLimit, 'iiiisi'],
  [OP.complete, 'iiiiisi'],
  [OP.close, 'iiii'],
  [OP.confirm, 'iiiii'],
  [OP.unreserve, 'iiiis'],
  [OP.countDown, 'iiiissi'],
  [OP.open, 'siiiS'],
  [OP.attach, 'isi'],
  [OP.detach, 'ii'],
  [OP.endSession, 'iii'],
  [OP.endGrant, 'iiii'],
  [OP.endWait, 'iii'],
  [OP.endMaxHold, 'iii'],
  [OP.endReserve, 'ii'],
  [OP.endOnce, 'sii'],
  [OP.continueWork, ''],
  [OP.countMinute, ''],
  [OP.compareState, ''],
  [OP.countStep, ''],
  [OP.noteTime, 'i'],
  [OP.endAsking, 'iii'],
  [OP.breakDeadlock, 'iI'],
]);

function shapes(rows: readonly (readonly [number, string])[]): (string | undefined)[] {
  const table: (string | undefined)[] = [];
  for (const [op, shape] of rows) table[op] = shape;
  return table;
}

const packr = new Packr({ useRecords: false });

/**
 * Rules for reading the log and snapshots. The reader must decode these bytes as released versions do, because all replicas have to reach the same state. Only
 * the extension types of msgpackr are not read: no version has written them, and some hundred bytes of them can take a minute.
 */
export const STORED_RULES: MsgpackRules = {
  maxDepth: 16,
  maxValues: Number.POSITIVE_INFINITY,
  maxLists: Number.POSITIVE_INFINITY,
  maxKeys: Number.POSITIVE_INFINITY,
  hasBinary: false,
  hasInt64: false,
  isLenient: true,
};

/** Upper bound of the size of a command that `writeCommand` writes. */
export const WRITTEN_COMMAND_BYTES_MAX: number = FLAT_BYTES_MAX;
const scratch = new Uint8Array(WRITTEN_COMMAND_BYTES_MAX);

/** Returns the body of an `ENTRY_KIND.command` entry, after the kind byte. Strings must be well-formed: lone surrogates do not survive. */
export function encodeCommand(command: Command): Uint8Array {
  const end = writeCommand(command, scratch, 0);
  if (end !== undefined) return scratch.slice(0, end);
  const packed = packr.pack(command);
  const bytes = new Uint8Array(packed.length + 1);
  bytes[0] = levelOf(command);
  bytes.set(packed, 1);
  return bytes;
}

/**
 * Writes what `encodeCommand` returns into `target`, which must have room for WRITTEN_COMMAND_BYTES_MAX from `start` on. Returns the end position, or undefined
 * for the few commands that only `encodeCommand` can encode.
 */
export function writeCommand(command: Command, target: Uint8Array, start: number): number | undefined {
  return writeFlat(levelOf(command), command, target, start);
}

function levelOf(command: Command): number {
  const op = command[0];
  if (op <= OP.acquireAll)
    return command.length > 8 && (command[8] as Options).length > FIRST_OPTIONS ? 2 : FIRST_LEVEL;
  return LATER_LEVELS[op] ?? FIRST_LEVEL;
}

/**
 * Decodes what `encodeCommand` returned, in `bytes` from `start` up to `end`. Returns undefined for anything else and never throws, because all replicas must
 * treat unreadable bytes alike.
 */
export function decodeCommand(bytes: Uint8Array, start = 0, end: number = bytes.length): Command | undefined {
  if (start >= end) return undefined;
  const value = decodeFlat(bytes, start + 1, end) ?? decodeAny(bytes, start + 1, end);
  return isCommand(value) && bytes[start] === levelOf(value) ? value : undefined;
}

function decodeAny(bytes: Uint8Array, start: number, end: number): unknown {
  try {
    return readMsgpack(bytes, STORED_RULES, start, end);
  } catch {
    return undefined;
  }
}

function isCommand(value: unknown): value is Command {
  if (!Array.isArray(value)) return false;
  const shape = shapeOf(value[0]);
  return shape !== undefined && hasShape(value, 1, shape);
}

/**
 * Finds the shape by the text of `op`, as released versions do. They also take '3' and [3] for a command, and apply it as `close`. No version writes such an
 * entry, but all replicas have to treat it alike.
 */
function shapeOf(op: unknown): string | undefined {
  if (typeof op === 'number') return SHAPES[op];
  if (typeof op === 'string') return /^[1-9]\d?$/.test(op) ? SHAPES[Number(op)] : undefined;
  return Array.isArray(op) && op.length === 1 ? shapeOf(op[0]) : undefined;
}
