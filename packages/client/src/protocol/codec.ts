import { Packr } from 'msgpackr';
import { readJson } from './json-reader.ts';
import { LIMITS } from './limits.ts';
import { SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK } from './messages.ts';
import { type MsgpackRules, readMsgpack } from './msgpack-reader.ts';
import { ProtocolError } from './protocol-error.ts';
import { withUint64 } from './uint64.ts';

/** A decoded message whose fields are not validated yet: an array that begins with the message name. */
export type RawMessage = [name: string, ...fields: unknown[]];

/** Encodes and decodes frames. Each WebSocket message is one frame, which is an array of protocol messages. */
export interface Codec {
  /** The WebSocket subprotocol that names this codec. */
  readonly subprotocol: string;
  /**
   * Encodes a frame: a string for JSON, or bytes (owned by the caller) for MessagePack. Throws ProtocolError for a
   * value that cannot be encoded.
   */
  encode(messages: readonly (readonly unknown[])[]): Uint8Array | string;
  /**
   * Decodes a frame of at most `maxBytes` (default `LIMITS.maxFrameBytes`). Throws only ProtocolError, for anything but
   * an array of arrays that start with a string. Fields are not validated. `maxKeys` limits the total number of map
   * keys, for unauthenticated peers.
   */
  decode(frame: Uint8Array | string, maxBytes?: number, maxKeys?: number): RawMessage[];
}

/**
 * The maximum nesting depth of a frame. Valid frames have at most six levels (frame, message, options, metadata and so
 * on).
 */
const MAX_DEPTH = 16;
/**
 * The maximum number of values in one frame. Without this limit, 4 MiB of empty arrays would take 100 MiB of memory.
 */
const MAX_VALUES = 1_000_000;
/**
 * One object is reused for all frames, and its `maxKeys` is overwritten each time. Allocating a new one would cost more
 * than decoding a short frame.
 */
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

// Plain MessagePack, without msgpackr's own extensions, so that other languages can read it. `undefined` becomes nil,
// as in JSON. `useToJSON` is off because metadata may have a key `toJSON`, whose string value msgpackr would try to
// call.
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
    // This counts UTF-16 code units, which never exceed the frame's size in bytes. The transport limits the bytes.
    checkSize(frame.length, maxBytes);
    return checkFrame(readJson(frame, { maxDepth: MAX_DEPTH, maxValues: MAX_VALUES, maxKeys }));
  },
};

/** All codecs, in order of preference. */
export const CODECS: readonly Codec[] = [msgpackCodec, jsonCodec];

/** Returns the codec of a negotiated WebSocket subprotocol, or undefined if lockd does not define it. */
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
