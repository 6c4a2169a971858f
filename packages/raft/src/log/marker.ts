import type { LogIndex, NodeId, Term } from '../core/ids.ts';
import { invariant } from '../core/invariant.ts';
import type { HardState } from '../core/ready.ts';
import type { Clock } from '../node/clock.ts';
import { DIGEST_BYTES, sealInPlace, unseal } from './digest.ts';
import type { SlotFile } from './disk.ts';
import { StorageError } from './storage-error.ts';

/**
 * A lower bound on the directory's contents, stored apart from the database to detect data loss: the log has at least
 * this entry, and the hard state is no older.
 */
export interface Marker {
  readonly incarnation: number;
  /** Random IDs of the latest starts, newest first, at most `STARTS_KEPT`. Markers of the first format have none. */
  readonly starts: readonly string[];
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly hardState: HardState;
  /**
   * Identifies the file that has this marker (`Disk.identify`), so that a copy can be detected. `ELSEWHERE` if the
   * directory is in doubt for another reason. Undefined in markers of the first versions.
   */
  readonly home?: string | undefined;
}

/** Value of `Marker.home` for a directory in doubt. `Disk.identify` never returns it. */
export const ELSEWHERE = 'elsewhere';

/** The two slots are in separate sectors and pages, so a torn write corrupts only one of them. */
const SLOT_BYTES = 4096;
const FORMAT = 2;
/** Format of markers that do not name their starts. */
const FIRST_FORMAT = 1;
/** Number of starts that a marker names. They distinguish a directory from an older copy of it. */
export const STARTS_KEPT = 16;

/** Writes the marker into `slot`, which has `SLOT_BYTES`, and returns `slot`. */
function encodeSlot(sequence: number, marker: Marker, slot: Buffer): Buffer {
  const { incarnation, starts, lastIndex, lastTerm, hardState, home } = marker;
  const fields = [
    FORMAT,
    sequence,
    incarnation,
    lastIndex,
    lastTerm,
    hardState.term,
    hardState.votedFor ?? null,
    hardState.commitIndex,
    starts,
    // Older versions ignore this field, and omit it when they write the marker.
    home ?? null,
  ];
  // Writes less if the text does not fit. Then there is no room for the digest either.
  const sealedBytes = slot.write(JSON.stringify(fields), 2) + DIGEST_BYTES;
  const end = 2 + sealedBytes;
  invariant(end <= SLOT_BYTES, 'a marker fits its slot');
  slot.writeUInt16LE(sealedBytes, 0);
  sealInPlace(slot.subarray(2, end));
  return slot.fill(0, end);
}

/** Decodes a slot. Returns undefined if it is corrupt. Throws `STORAGE_FORMAT_NEWER` if a later version wrote it. */
function decodeSlot(slot: Buffer): { readonly sequence: number; readonly marker: Marker } | undefined {
  if (slot.length < 2) return undefined;
  const length = slot.readUInt16LE(0);
  if (2 + length > slot.length) return undefined;
  const bytes = unseal(slot.subarray(2, 2 + length));
  if (bytes === undefined) return undefined;
  // The checksum is valid, so unknown content comes from a later version, not from corruption.
  const fields = fieldsIn(Buffer.from(bytes).toString());
  if (fields[0] !== FORMAT && fields[0] !== FIRST_FORMAT) {
    const format = typeof fields[0] === 'number' ? `format ${fields[0]}` : 'an unknown format';
    throw new StorageError(
      'STORAGE_FORMAT_NEWER',
      `the data directory is from a later version: its marker has ${format}, and this version knows up to ${FORMAT}`,
    );
  }
  const starts = fields[0] === FORMAT ? (fields[8] as readonly string[]) : [];
  const [, sequence, incarnation, lastIndex, lastTerm, term, votedFor, commitIndex] = fields as number[];
  const home: unknown = fields[9];
  return {
    sequence: sequence as number,
    marker: {
      incarnation: incarnation as number,
      starts,
      lastIndex: lastIndex as LogIndex,
      lastTerm: lastTerm as Term,
      hardState: {
        term: term as Term,
        votedFor: ((votedFor as unknown) ?? undefined) as NodeId | undefined,
        commitIndex: commitIndex as LogIndex,
      },
      home: typeof home === 'string' ? home : undefined,
    },
  };
}

/** Returns the items of a JSON list, or none if the text is no such list. */
function fieldsIn(json: string): readonly unknown[] {
  try {
    const value: unknown = JSON.parse(json);
    return Array.isArray(value) ? value : [];
  } catch {
    return [];
  }
}

/**
 * Whether the marker is still in its original file: `home` equals `place` (see `Disk.identify`), or either is unknown.
 */
export function isAtHome(home: string | undefined, place: string | undefined): boolean {
  if (home === undefined) return true;
  if (home === ELSEWHERE) return false;
  if (place === undefined) return true;
  const [number, madeAt] = home.split(' ');
  const [foundNumber, foundMadeAt] = place.split(' ');
  return number === foundNumber && (madeAt === undefined || foundMadeAt === undefined || madeAt === foundMadeAt);
}

/** The first content of a marker file. */
export function initialMarkerFile(marker: Marker): Uint8Array {
  const slots = [2, 1].map((sequence) => encodeSlot(sequence, marker, Buffer.alloc(SLOT_BYTES)));
  return Buffer.concat(slots);
}

/** The newest readable slot; undefined if neither is. Throws `STORAGE_FORMAT_NEWER` if a later version wrote one of them. */
export function decodeMarkerFile(
  bytes: Uint8Array,
): { readonly sequence: number; readonly marker: Marker } | undefined {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const first = decodeSlot(buffer.subarray(0, SLOT_BYTES));
  const second = decodeSlot(buffer.subarray(SLOT_BYTES, 2 * SLOT_BYTES));
  if (first === undefined || second === undefined) return first ?? second;
  return first.sequence > second.sequence ? first : second;
}

/**
 * Writes the marker, one write at a time, alternating between the slots. The marker must never be ahead of the durable
 * log. After a write has failed, nothing more is written.
 */
export class MarkerWriter {
  readonly #file: SlotFile;
  readonly #clock: Clock;
  readonly #lagMs: number;
  /** The slot that is being written. */
  readonly #slot = Buffer.alloc(SLOT_BYTES);
  #sequence: number;
  #current: { -readonly [Field in keyof Marker]: Marker[Field] };
  #isDirty = false;
  #writing: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #failure: Error | undefined;
  readonly #onFailure: (error: Error) => void;

  constructor(options: {
    readonly file: SlotFile;
    readonly clock: Clock;
    /** A claim set without `flush` is durable at most this much later, plus one write. Milliseconds. */
    readonly lagMs: number;
    readonly sequence: number;
    readonly current: Marker;
    /** Called when a write in the background has failed. */
    readonly onFailure: (error: Error) => void;
  }) {
    this.#file = options.file;
    this.#clock = options.clock;
    this.#lagMs = options.lagMs;
    this.#sequence = options.sequence;
    this.#current = { ...options.current };
    this.#onFailure = options.onFailure;
  }

  /** What was claimed last. The object changes with the next claim. */
  get current(): Marker {
    return this.#current;
  }

  /**
   * Updates the marker's log position, and its hard state if one is given. The change is in memory at once, and on the
   * disk after `lagMs`.
   */
  claim(lastIndex: LogIndex, lastTerm: Term, hardState: HardState = this.#current.hardState): void {
    this.#current.lastIndex = lastIndex;
    this.#current.lastTerm = lastTerm;
    this.#current.hardState = hardState;
    this.#isDirty = true;
    if (this.#cancelTimer !== undefined || this.#failure !== undefined) return;
    this.#cancelTimer = this.#clock.after(this.#lagMs, () => {
      this.#cancelTimer = undefined;
      this.flush().catch(this.#onFailure);
    });
  }

  /** Sets the identity of the marker's own file, or `ELSEWHERE` if in doubt. Durable with the next `flush`. */
  moveTo(home: string | undefined): void {
    this.#current.home = home;
    this.#isDirty = true;
  }

  /** The newest claim is durable when resolved. */
  async flush(): Promise<void> {
    while (this.#isDirty || this.#writing !== undefined) {
      if (this.#failure !== undefined) throw this.#failure;
      this.#writing ??= this.#write();
      await this.#writing;
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Flushes and closes. */
  async close(): Promise<void> {
    try {
      await this.flush();
    } finally {
      this.abandon();
      await this.#file.close();
    }
  }

  /** Closes without another write. */
  async discard(): Promise<void> {
    this.abandon();
    this.#isDirty = false;
    await this.#writing?.catch(() => undefined);
    await this.#file.close();
  }

  /** Stops the timer without writing. */
  abandon(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  async #write(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#isDirty = false;
    this.#sequence += 1;
    try {
      const slot = encodeSlot(this.#sequence, this.#current, this.#slot);
      await this.#file.write((this.#sequence % 2) * SLOT_BYTES, slot);
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(String(error));
      throw error;
    } finally {
      this.#writing = undefined;
    }
  }
}
