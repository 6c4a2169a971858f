import { crc32 } from 'node:zlib';
import { readMsgpack } from '@lockd/client/protocol';
import { Packr } from 'msgpackr';
import { STORED_RULES } from '../commands/command.ts';
import type { StateRecord } from '../state/records.ts';

/**
 * A snapshot is a sequence of blocks. Each has the length of its payload and the CRC-32 of the payload (four bytes
 * each, big-endian), then the payload: a MessagePack list of records (records.ts). The first block is the header. It
 * has the cluster level that a reader must support. The last record is the trailer. It has the number of records, so
 * that a truncated snapshot is detected.
 */
export const SNAPSHOT_NAME = 'lockd-table';
export const TRAILER = 'end';
export const BLOCK_HEADER_BYTES = 8;
/** Limit for one payload. A record is a few KiB at most, and a block is cut long before this. */
export const MAX_BLOCK_BYTES: number = 4 * 1024 * 1024;

const packr = new Packr({ useRecords: false });

export function encodeBlock(records: readonly StateRecord[]): Uint8Array {
  const payload = packr.pack(records);
  const block = new Uint8Array(BLOCK_HEADER_BYTES + payload.length);
  const view = new DataView(block.buffer);
  view.setUint32(0, payload.length);
  view.setUint32(4, crc32(payload));
  block.set(payload, BLOCK_HEADER_BYTES);
  return block;
}

/** Throws if the checksum is wrong, or if the payload is not a list of records. */
export function decodeBlock(payload: Uint8Array, checksum: number): readonly StateRecord[] {
  if (crc32(payload) !== checksum) throw new Error('a block of the snapshot has a wrong checksum');
  const records = readMsgpack(payload, STORED_RULES);
  if (!Array.isArray(records) || !records.every((record) => Array.isArray(record))) {
    throw new Error('a block of the snapshot is not an array of records');
  }
  return records;
}

/** Rough size of a record's encoding in bytes. */
export function weightOf(value: unknown): number {
  if (typeof value === 'string') return value.length + 2;
  if (!Array.isArray(value)) return 4;
  let weight = 4;
  for (const item of value) weight += weightOf(item);
  return weight;
}
