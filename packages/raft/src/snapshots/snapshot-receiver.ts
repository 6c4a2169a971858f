import { crc32 } from 'node:zlib';
import { decodeConfiguration } from '../core/configuration-codec.ts';
import type { LogIndex, NodeId, Term } from '../core/ids.ts';
import type { SnapshotMetadata } from '../core/message.ts';
import type { LogStorage, SnapshotSink } from '../log/storage.ts';
import type { SnapshotTransfer } from '../node/transport.ts';

type Chunk = Extract<SnapshotTransfer, { readonly type: 'snapshot-chunk' }>;

/** Maximum number of snapshot chunks that may wait to be written to disk. A sender keeps fewer in flight. */
const WAITING_CHUNKS_MAX = 8;
const MIB = 1024 * 1024;

interface Receiving {
  readonly key: string;
  readonly metadata: SnapshotMetadata;
  readonly byteLength: number;
  readonly sink: SnapshotSink;
  nextOffset: number;
}

interface SnapshotReceiverOptions {
  readonly storage: LogStorage;
  /** Whether a snapshot of this size leaves enough disk space for the log. */
  readonly hasRoomFor: (bytes: number) => Promise<boolean>;
  readonly answer: (to: NodeId, transfer: SnapshotTransfer) => void;
  /** Called when a whole snapshot has been received and verified. Called again if the leader resends a chunk. */
  readonly onComplete: (from: NodeId, term: Term, metadata: SnapshotMetadata) => void;
  readonly onError: (error: unknown) => void;
}

/**
 * Writes the chunks of a leader's snapshot to a file. An interrupted transfer resumes if the same snapshot is sent
 * again, even on a new connection.
 */
export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #receiving: Receiving | undefined;
  /** The leader's latest snapshot, if it was refused for lack of disk space. */
  #tooLarge: { readonly index: number; readonly byteLength: number } | undefined;
  readonly #waiting: { readonly from: NodeId; readonly chunk: Chunk }[] = [];
  #isWorking = false;
  /**
   * Whether the Raft node was notified of a complete snapshot. The node may install that snapshot, so no other may
   * replace it until `resume` is called.
   */
  #isOffered = false;
  #isStopped = false;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /** A message for the operator if the leader's snapshot was refused for lack of disk space. Otherwise undefined. */
  get lack(): string | undefined {
    if (this.#tooLarge === undefined) return undefined;
    return `the device has no room for the snapshot that the leader sends, ${Math.ceil(this.#tooLarge.byteLength / MIB)} MiB`;
  }

  chunk(from: NodeId, chunk: Chunk): void {
    if (this.#isStopped || this.#waiting.length >= WAITING_CHUNKS_MAX) return;
    this.#waiting.push({ from, chunk });
    if (!this.#isWorking) void this.#work();
  }

  /** Whether no snapshot is being received, offered to the Raft node, or refused for its size. */
  get isIdle(): boolean {
    return this.#receiving === undefined && !this.#isOffered && this.#tooLarge === undefined;
  }

  /** Allows another snapshot to be received. Call it in every turn in which the node is not installing one. */
  resume(): void {
    if (!this.#isOffered) return;
    this.#isOffered = false;
    if (!this.#isWorking) void this.#work();
  }

  /**
   * Deletes a partly received snapshot that is obsolete because the node has committed up to `index`. Its file would
   * otherwise stay until the next start.
   */
  forgetUpTo(index: LogIndex): void {
    if (this.#tooLarge !== undefined && this.#tooLarge.index <= index) this.#tooLarge = undefined;
    if (this.#isWorking || this.#receiving === undefined || this.#receiving.metadata.index > index) return;
    this.#abort().catch(() => undefined);
  }

  /** Returns the file of the received snapshot that matches `metadata`, if it is complete. The caller commits it. */
  take(metadata: SnapshotMetadata): SnapshotSink | undefined {
    const receiving = this.#receiving;
    if (receiving === undefined || receiving.nextOffset !== receiving.byteLength) return undefined;
    if (receiving.metadata.index !== metadata.index || receiving.metadata.term !== metadata.term) return undefined;
    this.#receiving = undefined;
    return receiving.sink;
  }

  /** Stops receiving snapshots, and deletes a partly received one. No callback is called afterwards. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#waiting.length = 0;
    await this.#abort().catch(() => undefined);
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    try {
      while (!this.#isOffered) {
        const next = this.#waiting.shift();
        if (next === undefined) return;
        await this.#take(next.from, next.chunk);
      }
    } catch (error) {
      if (!this.#isStopped) this.#options.onError(error);
    } finally {
      this.#isWorking = false;
    }
  }

  async #take(from: NodeId, chunk: Chunk): Promise<void> {
    const configuration = decodeConfiguration(chunk.configuration);
    const isWithin = chunk.offset + chunk.bytes.length <= chunk.byteLength;
    // Ignore a chunk that was corrupted in transit. The sender resends it after a timeout.
    if (configuration === undefined || !isWithin || crc32(chunk.bytes) !== chunk.checksum) return;
    const key = `${from} ${chunk.index} ${chunk.snapshotTerm} ${chunk.byteLength} ${chunk.contentHash}`;
    let receiving = this.#receiving;
    if (receiving?.key !== key) {
      await this.#abort();
      const metadata = { index: chunk.index as LogIndex, term: chunk.snapshotTerm as Term, configuration };
      const sink = await this.#options.storage.createSnapshot(metadata);
      if (this.#isStopped) {
        // The receiver was stopped while this file was being created, so delete the file here.
        await sink.abort();
        return;
      }
      receiving = { key, metadata, byteLength: chunk.byteLength, sink, nextOffset: 0 };
      this.#receiving = receiving;
    }
    const isNext = chunk.offset === receiving.nextOffset && receiving.nextOffset < receiving.byteLength;
    if (isNext) {
      const { byteLength, nextOffset } = receiving;
      const isTooLarge = !(await this.#options.hasRoomFor(byteLength - nextOffset));
      this.#tooLarge = isTooLarge ? { index: chunk.index, byteLength } : undefined;
      if (isTooLarge) {
        // Do not answer the leader. It would retry at once after a refusal, but retries only every few seconds after a
        // timeout.
        await this.#abort();
        return;
      }
      await receiving.sink.write(chunk.bytes);
      // The snapshot was committed or aborted meanwhile.
      if (this.#receiving !== receiving) return;
      receiving.nextOffset += chunk.bytes.length;
    }
    if (this.#isStopped) return;
    const isWhole = receiving.nextOffset >= receiving.byteLength;
    if (isWhole && receiving.sink.contentHash() !== chunk.contentHash) {
      await this.#abort();
      this.#options.answer(from, progress(chunk, 0, true));
      return;
    }
    this.#options.answer(from, progress(chunk, receiving.nextOffset, false));
    if (!isWhole) return;
    this.#isOffered = true;
    this.#options.onComplete(from, chunk.term as Term, receiving.metadata);
  }

  async #abort(): Promise<void> {
    const receiving = this.#receiving;
    this.#receiving = undefined;
    await receiving?.sink.abort();
  }
}

/** Builds the acknowledgement of a snapshot chunk, with the offset that the sender should continue at. */
export function progress(chunk: Chunk, nextOffset: number, refused: boolean): SnapshotTransfer {
  return { type: 'snapshot-progress', term: chunk.term, index: chunk.index, nextOffset, refused };
}
