/**
 * The encoding of commands: a byte with the cluster level that introduced the command, then its tuple (definitions.ts)
 * as MessagePack.
 */
import { type MsgpackRules, readMsgpack } from '@lockd/client/protocol';
import { Packr } from 'msgpackr';
import { COMMAND, type Command, LEVELS, OP, OPCODE, OPTION_LEVELS, type Options, SHAPES } from './definitions.ts';
import { decodeFlat, FLAT_BYTES_MAX, writeFlat } from './flat-tuple.ts';
import { FIRST_LEVEL } from './levels.ts';
import { hasShape } from './shape.ts';

const packr = new Packr({ useRecords: false });

/**
 * Rules for reading the log and snapshots. The reader must never decode these bytes differently, because all
 * replicas have to reach the same state. Only the extension types of msgpackr are not read: no version has written
 * them, and some hundred bytes of them can take a minute.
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

/**
 * Returns the body of an `ENTRY_KIND.command` entry, after the kind byte. Strings must be well-formed: lone surrogates
 * do not survive.
 */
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
 * Writes what `encodeCommand` returns into `target`, which must have room for WRITTEN_COMMAND_BYTES_MAX from `start`
 * on. Returns the end position, or undefined for the few commands that only `encodeCommand` can encode.
 */
export function writeCommand(command: Command, target: Uint8Array, start: number): number | undefined {
  return writeFlat(levelOf(command), command, target, start);
}

function levelOf(command: Command): number {
  const op = command[OPCODE];
  if (op <= OP.acquireAll) {
    // `acquire` and `acquireAll` have their options at the same array index.
    const { options } = COMMAND.acquire;
    if (command.length <= options) return FIRST_LEVEL;
    return OPTION_LEVELS[(command[options] as Options).length - 1] ?? FIRST_LEVEL;
  }
  const levels = LEVELS[op];
  if (levels === undefined) return FIRST_LEVEL;
  return command.length > levels.shortLength ? levels.optionalLevel : levels.level;
}

/**
 * Decodes the command that `encodeCommand` encoded, from the range `start` to `end` of `bytes`. Returns undefined if
 * the bytes are not a valid command. It never throws, so that all replicas handle an unreadable log entry in the same
 * way.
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
  const shape = shapeOf(value[OPCODE]);
  return shape !== undefined && hasShape(value, 1, shape);
}

/**
 * Returns the field types of the log command with the opcode `op`. By a rule of format 1, this also accepts '3' or [3]
 * for the opcode 3, and such a malformed command is applied as `close`. No version writes such an entry, but all
 * replicas must treat it alike.
 */
function shapeOf(op: unknown): string | undefined {
  if (typeof op === 'number') return SHAPES[op];
  if (typeof op === 'string') return /^[1-9]\d?$/.test(op) ? SHAPES[Number(op)] : undefined;
  return Array.isArray(op) && op.length === 1 ? shapeOf(op[0]) : undefined;
}
