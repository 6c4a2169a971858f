import { decodeConfiguration } from '../core/configuration-codec.ts';
import type { LogIndex, NodeId, Term } from '../core/ids.ts';
import type { Input } from '../core/input.ts';
import type { Message, SnapshotMetadata } from '../core/message.ts';
import type { RaftNode } from '../core/raft-node.ts';
import type { LogStorage, SnapshotSink } from '../log/storage.ts';
import { toStorageError } from '../log/storage-error.ts';
import type { SnapshotTransfer } from '../node/transport.ts';
import { progress, SnapshotReceiver } from './snapshot-receiver.ts';
import type { Snapshots } from './snapshots.ts';

type Chunk = Extract<SnapshotTransfer, { readonly type: 'snapshot-chunk' }>;

export interface SnapshotIntakeOptions {
  readonly id: NodeId;
  readonly storage: LogStorage;
  readonly hasRoomFor: (bytes: number) => Promise<boolean>;
  /** Handles the acknowledgements of the snapshot chunks that this node has sent. */
  readonly snapshots: Snapshots;
  readonly send: (to: NodeId, transfer: SnapshotTransfer) => void;
  readonly input: (input: Input) => void;
  readonly storageFailed: (error: Error) => void;
}

/** Handles incoming snapshot traffic: chunks from the leader, and acknowledgements of this node's own chunks. */
export class SnapshotIntake {
  readonly #options: SnapshotIntakeOptions;
  #waiting: { readonly from: NodeId; readonly transfer: SnapshotTransfer }[] = [];
  #receiver: SnapshotReceiver | undefined;

  constructor(options: SnapshotIntakeOptions) {
    this.#options = options;
  }

  /** Creates the snapshot receiver. Call it after each recovery of the storage. */
  begin(): void {
    const { id, storage, hasRoomFor, send, input, storageFailed } = this.#options;
    this.#receiver = new SnapshotReceiver({
      storage,
      hasRoomFor,
      answer: send,
      onComplete: (from, term, metadata) => input({ type: 'receive', message: requestOf(id, from, term, metadata) }),
      onError: (error) => storageFailed(toStorageError(error, 'writing a received snapshot')),
    });
  }

  /** A message for the operator if the leader's snapshot was refused for lack of disk space. Otherwise undefined. */
  get lack(): string | undefined {
    return this.#receiver?.lack;
  }

  push(from: NodeId, transfer: SnapshotTransfer): void {
    this.#waiting.push({ from, transfer });
  }

  /** Whether there is incoming snapshot traffic to handle. If false, `take` would do nothing. */
  get hasWork(): boolean {
    return this.#waiting.length > 0 || this.#receiver?.isIdle === false;
  }

  /** Handles the snapshot chunks and acknowledgements that have arrived since the last call. */
  take(node: RaftNode, nowMs: number): void {
    if (!node.isInstalling) {
      this.#receiver?.resume();
      this.#receiver?.forgetUpTo(node.commitIndex);
    }
    const transfers = this.#waiting;
    if (transfers.length === 0) return;
    this.#waiting = [];
    const { id, send, snapshots } = this.#options;
    const { term, commitIndex } = node.status();
    for (const { from, transfer } of transfers) {
      if (transfer.type === 'snapshot-progress') {
        snapshots.progress(from, transfer, nowMs);
      } else if (transfer.term < term) {
        send(from, progress(transfer, 0, true));
      } else if (transfer.index <= commitIndex) {
        // This node already has all entries in the snapshot, so report it as complete. The leader may have missed the
        // acknowledgement of an earlier installation.
        send(from, progress(transfer, transfer.byteLength, false));
        const metadata = metadataOf(transfer);
        if (metadata === undefined) continue;
        node.step({ type: 'receive', message: requestOf(id, from, transfer.term as Term, metadata) }, nowMs);
      } else {
        this.#receiver?.chunk(from, transfer);
      }
    }
  }

  /** Returns the file of the received snapshot that matches `metadata`, if it is complete. The caller commits it. */
  sinkOf(metadata: SnapshotMetadata): SnapshotSink | undefined {
    return this.#receiver?.take(metadata);
  }

  /** Drops the queued snapshot chunks and acknowledgements. */
  clear(): void {
    this.#waiting = [];
  }

  /** Stops receiving snapshots. No callback is called afterwards. */
  async stop(): Promise<void> {
    await this.#receiver?.stop();
  }
}

function metadataOf(chunk: Chunk): SnapshotMetadata | undefined {
  const configuration = decodeConfiguration(chunk.configuration);
  if (configuration === undefined) return undefined;
  return { index: chunk.index as LogIndex, term: chunk.snapshotTerm as Term, configuration };
}

function requestOf(to: NodeId, from: NodeId, term: Term, metadata: SnapshotMetadata): Message {
  return { type: 'snapshot-request', from, to, term, metadata };
}
