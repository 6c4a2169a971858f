import { Packr } from 'msgpackr';
import { readJson } from './json-reader.ts';
import { LIMITS } from './limits.ts';
import { SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK } from './messages.ts';
import { type MsgpackRules, readMsgpack } from './msgpack-reader.ts';
import { ProtocolError } from './protocol-error.ts';
import { withUint64 } from './uint64.ts';

/** A decoded message of which only the shape is known: a list that begins with its name. */
export type RawMessage = [name: string, ...fields: unknown[]];

/** Encodes and decodes frames. Each WebSocket message is one frame, which is an array of protocol messages. */
export interface Codec {
  /** The WebSocket subprotocol that names this codec. */
  readonly subprotocol: string;
  /** Text for JSON, bytes (owned by the caller) for MessagePack. Throws ProtocolError on what has no form on the wire. */
  encode(messages: readonly (readonly unknown[])[]): Uint8Array | string;
  /**
   * Decodes a frame of at most `maxBytes` (default `LIMITS.maxFrameBytes`). Throws only ProtocolError, for anything but
   * an array of arrays that start with a string. Fields are not validated. `maxKeys` limits the total number of map
   * keys, for unauthenticated peers.
   */
  decode(frame: Uint8Array | string, maxBytes?: number, maxKeys?: number): RawMessage[];
}

/** A message nests to six levels at most (frame, message, options, metadata). */
const MAX_DEPTH = 16;
/** Lists, maps and their elements in one frame. Without this bound 4 MiB of empty lists would take 100 MiB. */
const MAX_VALUES = 1_000_000;
/** `maxKeys` is set anew for each frame, because a new object for each would cost more than reading a short one. */
const FRAME_RULES: MsgpackRules & { maxKeys: number } = {
  maxDepth: MAX_DEPTH,
  maxValues: MAX_VALUES,
  maxLists: MAX_VALUES,
  maxKeys: MAX_VALUES,
  // JSON has no byte strings, and both codecs must carry the same values.
  hasBinary: false,
  hasInt64: true,
  isLenient: false,
};

// Plain MessagePack, without the library's own extensions: other languages read it. `undefined` becomes nil, as in JSON.
// `useToJSON`: metadata may have a key `toJSON`, and the library would call its text.
const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true, useToJSON: false });

export const msgpackCodec: Codec = {
  subprotocol: SUBPROTOCOL_MSGPACK,
  encode: (messages) => withUint64(packr.pack(messages)),
  decode(frame, maxBytes = LIMITS.maxFrameBytes, maxKeys = MAX_VALUES) {
    if (typeof frame === 'string')
      throw new ProtocolError(`received a text frame on a connection that agreed on ${SUBPROTOCOL_MSGPACK}`);
    checkSize(frame.length, maxBytes);
    FRAME_RULES.maxKeys = maxKeys;
    return checkFrame(readMsgpack(frame, FRAME_RULES));
  },
};

export const jsonCodec: Codec = {
  subprotocol: SUBPROTOCOL_JSON,
  encode: (messages) => JSON.stringify(messages),
  decode(frame, maxBytes = LIMITS.maxFrameBytes, maxKeys = MAX_VALUES) {
    if (typeof frame !== 'string')
      throw new ProtocolError(`received a binary frame on a connection that agreed on ${SUBPROTOCOL_JSON}`);
    // In UTF-16 units, never more than the bytes it came in; the transport bounds those.
    checkSize(frame.length, maxBytes);
    return checkFrame(readJson(frame, { maxDepth: MAX_DEPTH, maxValues: MAX_VALUES, maxKeys }));
  },
};

/** All codecs, in order of preference. */
export const CODECS: readonly Codec[] = [msgpackCodec, jsonCodec];

/** The codec of an agreed subprotocol; undefined for a name that is not ours. */
export function codecFor(subprotocol: string): Codec | undefined {
  return CODECS.find((codec) => codec.subprotocol === subprotocol);
}

function checkSize(size: number, maxBytes: number): void {
  if (size > maxBytes)
    throw new ProtocolError(`a frame of ${size} is larger than ${maxBytes} bytes: send fewer messages in one frame`);
}

function checkFrame(value: unknown): RawMessage[] {
  if (!Array.isArray(value)) throw new ProtocolError('a frame must be an array of messages');
  for (const message of value) {
    if (!Array.isArray(message) || typeof message[0] !== 'string') {
      throw new ProtocolError('a message must be an array that begins with its name');
    }
  }
  return value as RawMessage[];
}
