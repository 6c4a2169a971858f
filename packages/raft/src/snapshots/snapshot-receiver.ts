import { crc32 } from 'node:zlib';
import { decodeConfiguration } from '../core/configuration-codec.ts';
import type { LogIndex, NodeId, Term } from '../core/ids.ts';
import type { SnapshotMetadata } from '../core/message.ts';
import type { LogStorage, SnapshotSink } from '../log/storage.ts';
import type { SnapshotTransfer } from '../node/transport.ts';

type Chunk = Extract<SnapshotTransfer, { readonly type: 'snapshot-chunk' }>;

/** The most chunks that may wait for the disk. A sender keeps fewer in flight. */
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
  /** Called when the whole content is here and checked. Called again if the sender repeats itself. */
  readonly onComplete: (from: NodeId, term: Term, metadata: SnapshotMetadata) => void;
  readonly onError: (error: unknown) => void;
}

/** Puts a leader's chunks into a file. A transfer that breaks off is resumed if the same snapshot comes again, also on a new link. */
export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #receiving: Receiving | undefined;
  /** The snapshot that was sent last, if there was no room for it. */
  #tooLarge: { readonly index: number; readonly byteLength: number } | undefined;
  readonly #waiting: { readonly from: NodeId; readonly chunk: Chunk }[] = [];
  #isWorking = false;
  /**
   * Whether the node was notified of a complete snapshot. It may install it, so no other one may replace it until
   * `resume`.
   */
  #isOffered = false;
  #isStopped = false;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /** Why the snapshot that was sent last is refused, for the operator. Undefined if nothing prevents it. */
  get lack(): string | undefined {
    if (this.#tooLarge === undefined) return undefined;
    return `the device has no room for the snapshot that the leader sends, ${Math.ceil(this.#tooLarge.byteLength / MIB)} MiB`;
  }

  chunk(from: NodeId, chunk: Chunk): void {
    if (this.#isStopped || this.#waiting.length >= WAITING_CHUNKS_MAX) return;
    this.#waiting.push({ from, chunk });
    if (!this.#isWorking) void this.#work();
  }

  /** Call this in every turn in which the node is not installing a snapshot. Then another one may be received. */
  resume(): void {
    if (!this.#isOffered) return;
    this.#isOffered = false;
    if (!this.#isWorking) void this.#work();
  }

  /**
   * The node has everything up to `index`. Removes what was received of an earlier snapshot, which would otherwise stay
   * until the next start.
   */
  forgetUpTo(index: LogIndex): void {
    if (this.#tooLarge !== undefined && this.#tooLarge.index <= index) this.#tooLarge = undefined;
    if (this.#isWorking || this.#receiving === undefined || this.#receiving.metadata.index > index) return;
    this.#abort().catch(() => undefined);
  }

  /** Returns the sink of this snapshot if it is complete. The caller commits it. */
  take(metadata: SnapshotMetadata): SnapshotSink | undefined {
    const receiving = this.#receiving;
    if (receiving === undefined || receiving.nextOffset !== receiving.byteLength) return undefined;
    if (receiving.metadata.index !== metadata.index || receiving.metadata.term !== metadata.term) return undefined;
    this.#receiving = undefined;
    return receiving.sink;
  }

  /** Stops receiving. There are no callbacks afterwards. */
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
    // Corrupt on the way: the sender repeats it.
    if (configuration === undefined || !isWithin || crc32(chunk.bytes) !== chunk.checksum) return;
    const key = `${from} ${chunk.index} ${chunk.snapshotTerm} ${chunk.byteLength} ${chunk.contentHash}`;
    let receiving = this.#receiving;
    if (receiving?.key !== key) {
      await this.#abort();
      const metadata = { index: chunk.index as LogIndex, term: chunk.snapshotTerm as Term, configuration };
      const sink = await this.#options.storage.createSnapshot(metadata);
      if (this.#isStopped) {
        // `stop` did not know of this file yet.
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
        // Do not respond. A refused sender restarts at once, but one without a response retries only every few seconds.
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

/** The answer to a chunk. */
export function progress(chunk: Chunk, nextOffset: number, refused: boolean): SnapshotTransfer {
  return { type: 'snapshot-progress', term: chunk.term, index: chunk.index, nextOffset, refused };
}
