import { type FileHandle, open } from 'node:fs/promises';
import { unseal } from './digest.ts';

/*
 * Block size of LevelDB's write-ahead files and MANIFEST. Each block contains records with a checksum, length and type.
 * A record that does not fit into the rest of a block continues in the next one.
 */
const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;
const FULL = 1;
const FIRST = 2;
const MIDDLE = 3;
const LAST = 4;
/** A record in LevelDB's write-ahead file begins with an 8-byte sequence number. Reading six bytes of it is enough. */
const SEQUENCE_BYTES = 6;
/** The units in which disks and file systems write atomically. Larger units are multiples of these. */
const SECTOR_BYTES = 512;
const PAGE_BYTES = 4096;
const READ_BYTES = 32 * BLOCK_BYTES;
const ZEROS = Buffer.alloc(BLOCK_BYTES);

const CRC_TABLE: Int32Array = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  return crc;
});

/** Name and content of the MANIFEST that LevelDB writes for a new database: no tables, and file numbers from 2 on. */
export const FIRST_MANIFEST = 'MANIFEST-000001';
export const EMPTY_MANIFEST: Buffer = recordOf('\x01\x1aleveldb.BytewiseComparator\x02\x00\x03\x02\x04\x00');

/**
 * Returns the offset of a torn write at the end of a LevelDB file. Returns undefined if the file ends with a complete
 * record and preallocated zeros (see log-room.ts), or with corruption that a crash cannot cause, which LevelDB reports.
 *
 * After a power failure a file may have its new length but not its new content. Each page that was not synced may have
 * the new data, zeros, or old data from the disk. LevelDB would treat such a record as corruption, or an old record as
 * a new one.
 */
export async function unfinishedFrom(file: string): Promise<number | undefined> {
  const scan = new RecordScan(file.endsWith('.log'));
  const handle = await open(file, 'r');
  try {
    const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
    for (;;) {
      const filled = await fill(handle, buffer);
      for (let at = 0; at < filled; at += BLOCK_BYTES) {
        const end = scan.read(buffer.subarray(at, Math.min(filled, at + BLOCK_BYTES)));
        if (end !== 'whole') return end === 'unfinished' ? scan.wholeBytes : undefined;
      }
      if (filled < READ_BYTES) return undefined;
    }
  } finally {
    await handle.close();
  }
}

/**
 * Fills the buffer from the file's current position. Returns the bytes read, which are fewer only at the file's end.
 */
async function fill(handle: FileHandle, buffer: Buffer): Promise<number> {
  for (let filled = 0; ;) {
    const { bytesRead } = await handle.read(buffer, filled, buffer.length - filled);
    filled += bytesRead;
    if (bytesRead === 0 || filled === buffer.length) return filled;
  }
}

class RecordScan {
  /** Number of bytes at the beginning of the file that are whole records. */
  wholeBytes = 0;
  /** Whether the file is a write-ahead file. Otherwise it is a MANIFEST. */
  readonly #isWriteAhead: boolean;
  #lastSequence = -1;
  /** The fragments read so far of a record that spans several of LevelDB's blocks. */
  #pieces: Buffer[] = [];
  /** Whether the scan has reached the preallocated zeros after the last complete record. */
  #isInRoom = false;
  #blockStart = 0;

  constructor(isWriteAhead: boolean) {
    this.#isWriteAhead = isWriteAhead;
  }

  /** Reads the next block of the file. Only the last one may be shorter than the others. */
  read(block: Buffer): 'whole' | 'unfinished' | 'damaged' {
    let at = 0;
    while (at + HEADER_BYTES <= block.length) {
      this.#isInRoom ||= this.#pieces.length === 0 && isZero(block, at, at + HEADER_BYTES);
      if (this.#isInRoom) return isZero(block, at, block.length) ? 'whole' : 'unfinished';
      const end = at + HEADER_BYTES + block.readUInt16LE(at + 4);
      // The record is cut off by the end of the file. LevelDB itself tolerates that after a crash.
      if (end > block.length && block.length < BLOCK_BYTES) return 'whole';
      if (end > block.length || !this.#isRecord(block, at, end))
        return isTorn(block, at, Math.min(end, block.length)) ? 'unfinished' : 'damaged';
      const type = block[at + 6];
      if (type !== FULL) this.#pieces.push(Buffer.from(block.subarray(at + HEADER_BYTES, end)));
      if (type === FULL || type === LAST) {
        // A record may span several fragments. Even if each has a valid checksum, the last ones may be stale disk
        // content from a deleted file, so check the record as a whole.
        if (type === LAST && this.#isWriteAhead && !isWholeBatch(Buffer.concat(this.#pieces))) return 'unfinished';
        this.#pieces = [];
        this.wholeBytes = this.#blockStart + end;
      }
      at = end;
    }
    this.#blockStart += block.length;
    return 'whole';
  }

  #isRecord(block: Buffer, at: number, end: number): boolean {
    const type = block[at + 6] as number;
    const isInside = this.#pieces.length > 0;
    if (!(isInside ? [MIDDLE, LAST] : [FULL, FIRST]).includes(type)) return false;
    if (block.readUInt32LE(at) !== maskedCrcOf(block, at + 6, end)) return false;
    const content = at + HEADER_BYTES;
    if (!this.#isWriteAhead || isInside || content + SEQUENCE_BYTES > end) return true;
    const sequence = block.readUIntLE(content, SEQUENCE_BYTES);
    if (sequence < this.#lastSequence) return false;
    this.#lastSequence = sequence;
    return true;
  }
}

function isZero(block: Buffer, from: number, to: number): boolean {
  return block.compare(ZEROS, 0, to - from, from, to) === 0;
}

/**
 * Whether a corrupt record can be explained by a write that a power failure interrupted. That is so if the record
 * crosses into a new page, which may never have been written, or if its bytes in some disk sector end with a zero.
 */
function isTorn(block: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to;) {
    if (at % PAGE_BYTES === 0) return true;
    const next = Math.min(to, at - (at % SECTOR_BYTES) + SECTOR_BYTES);
    if (block[next - 1] === 0) return true;
    at = next;
  }
  return false;
}

/** CRC-32C, masked as LevelDB stores it. */
function maskedCrcOf(bytes: Buffer, from: number, to: number): number {
  let crc = -1;
  for (let at = from; at < to; at++) crc = (crc >>> 8) ^ (CRC_TABLE[(crc ^ (bytes[at] as number)) & 255] as number);
  crc = ~crc;
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}

function recordOf(content: string): Buffer {
  const record = Buffer.concat([Buffer.alloc(HEADER_BYTES), Buffer.from(content, 'latin1')]);
  record.writeUInt16LE(content.length, 4);
  record[6] = FULL;
  record.writeUInt32LE(maskedCrcOf(record, 6, record.length));
  return record;
}

/** A LevelDB write batch begins with a sequence number (8 bytes) and a count of operations (4 bytes). */
const BATCH_HEADER_BYTES = 12;
const PUT = 1;
const DELETE = 0;

/**
 * Whether a record of LevelDB's write-ahead file is one complete write batch: its operations must fill it exactly, and
 * every value must end with lockd's own checksum. LevelDB has a checksum only for each fragment of a record.
 */
function isWholeBatch(record: Buffer): boolean {
  if (record.length < BATCH_HEADER_BYTES) return false;
  let at = BATCH_HEADER_BYTES;
  /** Reads the batch's next length-prefixed field. Returns undefined if it extends beyond the record. */
  const next = (): Buffer | undefined => {
    let length = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = record[at++];
      if (byte === undefined || shift > 28) return undefined;
      length += (byte & 127) * 2 ** shift;
      if (byte < 128) break;
    }
    at += length;
    return at > record.length ? undefined : record.subarray(at - length, at);
  };
  for (let count = record.readUInt32LE(BATCH_HEADER_BYTES - 4); count > 0; count--) {
    const operation = record[at++];
    if ((operation !== PUT && operation !== DELETE) || next() === undefined) return false;
    if (operation === DELETE) continue;
    const value = next();
    if (value === undefined || unseal(value) === undefined) return false;
  }
  return at === record.length;
}
