import { crc32 } from 'node:zlib';
import { encodeConfiguration } from '../core/configuration-codec.ts';
import type { NodeId, Term } from '../core/ids.ts';
import type { SnapshotSource } from '../log/storage.ts';
import type { SnapshotTransfer } from '../node/transport.ts';

/** The size of a chunk, and the most chunks in flight to one peer. */
export const SNAPSHOT_CHUNK_BYTES: number = 256 * 1024;
const WINDOW_CHUNKS = 4;
/** The longest wait for a response, as a multiple of `resendMs`. */
const TIMEOUT_FACTOR_MAX = 4;

type Progress = Extract<SnapshotTransfer, { readonly type: 'snapshot-progress' }>;

interface Sending {
  readonly source: SnapshotSource;
  readonly configuration: Uint8Array;
  readonly term: Term;
  /**
   * The follower has received all bytes before this offset. Undefined until it has reported where the transfer starts.
   */
  acknowledged: number | undefined;
  sent: number;
  /** The largest snapshot offset that the follower has acknowledged so far. */
  furthest: number;
  isReading: boolean;
  /** The number of unacknowledged chunks that are not yet considered lost. */
  unanswered: number;
  lastProgressMs: number;
  lastAnswerMs: number;
  lastSentMs: number;
  /** Milliseconds without an answer after which the chunks in flight count as lost. */
  timeoutMs: number;
  /** Whether any chunk was resent since the last response. */
  isAskedAgain: boolean;
}

interface SnapshotSenderOptions {
  readonly send: (to: NodeId, transfer: SnapshotTransfer) => void;
  /** Called when a follower acknowledges a larger part of the snapshot than before. */
  readonly onAdvanced: (to: NodeId) => void;
  readonly onDone: (to: NodeId, index: number, ok: boolean) => void;
  readonly onReadError: (error: unknown) => void;
  /**
   * Minimum timeout after which snapshot chunks are resent. It grows on a slow connection. A transfer is abandoned
   * after ten timeouts without progress.
   */
  readonly resendMs: number;
}

/**
 * Sends the newest snapshot, in chunks, to followers that need compacted entries. A transfer resumes at the offset that
 * the follower reports.
 */
export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #sendings = new Map<NodeId, Sending>();

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#sendings.size === 0;
  }

  /** Begins to send a snapshot to `to`. Takes over the source, and closes it at the end. */
  start(to: NodeId, source: SnapshotSource, term: Term, nowMs: number): void {
    this.#end(to);
    const configuration = encodeConfiguration(source.metadata.configuration);
    const sending: Sending = {
      source,
      configuration,
      term,
      acknowledged: undefined,
      sent: 0,
      furthest: 0,
      isReading: false,
      unanswered: 0,
      lastProgressMs: nowMs,
      lastAnswerMs: nowMs,
      lastSentMs: nowMs,
      timeoutMs: this.#options.resendMs,
      isAskedAgain: false,
    };
    this.#sendings.set(to, sending);
    this.#pump(to, sending, nowMs);
  }

  progress(from: NodeId, progress: Progress, nowMs: number): void {
    const sending = this.#sendings.get(from);
    if (sending === undefined || sending.source.metadata.index !== progress.index || sending.term !== progress.term)
      return;
    const { byteLength, metadata } = sending.source;
    if (progress.refused || progress.nextOffset >= byteLength) {
      this.#end(from);
      this.#options.onDone(from, metadata.index, !progress.refused);
      return;
    }
    // Adapt the timeout to the time that a chunk takes. Skip this after a resend: the answer may be to either copy.
    if (!sending.isAskedAgain) this.#updateTimeout(sending, 2 * (nowMs - sending.lastAnswerMs));
    sending.isAskedAgain = false;
    sending.lastAnswerMs = nowMs;
    sending.unanswered = Math.max(0, sending.unanswered - 1);
    if (progress.nextOffset > sending.furthest) {
      sending.furthest = progress.nextOffset;
      sending.lastProgressMs = nowMs;
      this.#options.onAdvanced(from);
    }
    // Continue at the follower's offset. It may have kept a part of an earlier transfer, or have lost it.
    if (sending.acknowledged === undefined || progress.nextOffset > sending.sent) sending.sent = progress.nextOffset;
    sending.acknowledged = Math.max(sending.acknowledged ?? 0, progress.nextOffset);
    this.#pump(from, sending, nowMs);
  }

  /** Resends chunks that are considered lost, and abandons silent peers. Call this about once per heartbeat. */
  tick(nowMs: number): void {
    for (const [to, sending] of this.#sendings) {
      if (nowMs - sending.lastProgressMs > 10 * sending.timeoutMs) {
        this.#end(to);
        this.#options.onDone(to, sending.source.metadata.index, false);
      } else if (!sending.isReading && nowMs - Math.max(sending.lastAnswerMs, sending.lastSentMs) > sending.timeoutMs) {
        // Resend only one chunk, to learn the follower's offset. On a slow link, all chunks may still be in flight, and
        // more copies would only delay new ones.
        sending.unanswered = 0;
        sending.isAskedAgain = true;
        this.#updateTimeout(sending, 2 * sending.timeoutMs);
        sending.sent = sending.acknowledged ?? 0;
        sending.acknowledged = undefined;
        this.#pump(to, sending, nowMs);
      }
    }
  }

  cancelAll(): void {
    for (const to of [...this.#sendings.keys()]) this.#end(to);
  }

  #updateTimeout(sending: Sending, milliseconds: number): void {
    const { resendMs } = this.#options;
    sending.timeoutMs = Math.min(Math.max(milliseconds, resendMs), TIMEOUT_FACTOR_MAX * resendMs);
  }

  #pump(to: NodeId, sending: Sending, nowMs: number): void {
    const { source, acknowledged } = sending;
    const limit = acknowledged === undefined ? sending.sent + 1 : acknowledged + WINDOW_CHUNKS * SNAPSHOT_CHUNK_BYTES;
    if (sending.isReading || sending.sent >= source.byteLength || sending.sent >= limit) return;
    if (sending.unanswered >= WINDOW_CHUNKS) return;
    sending.isReading = true;
    const offset = sending.sent;
    source.read(offset, SNAPSHOT_CHUNK_BYTES).then(
      (bytes) => {
        sending.isReading = false;
        if (this.#sendings.get(to) !== sending || bytes.length === 0) return;
        const isWhereAsked = sending.sent === offset;
        if (isWhereAsked) {
          this.#sendChunk(to, sending, offset, bytes);
          sending.unanswered += 1;
          sending.sent = offset + bytes.length;
          sending.lastSentMs = nowMs;
        }
        if (sending.acknowledged !== undefined) this.#pump(to, sending, nowMs);
      },
      (error: unknown) => {
        sending.isReading = false;
        if (this.#sendings.get(to) === sending) this.#options.onReadError(error);
      },
    );
  }

  #sendChunk(to: NodeId, sending: Sending, offset: number, bytes: Uint8Array): void {
    const { metadata, byteLength, contentHash } = sending.source;
    this.#options.send(to, {
      type: 'snapshot-chunk',
      term: sending.term,
      index: metadata.index,
      snapshotTerm: metadata.term,
      configuration: sending.configuration,
      byteLength,
      offset,
      bytes,
      checksum: crc32(bytes),
      contentHash,
    });
  }

  #end(to: NodeId): void {
    const sending = this.#sendings.get(to);
    if (sending === undefined) return;
    this.#sendings.delete(to);
    sending.source.close().catch(this.#options.onReadError);
  }
}
