import type { NodeId } from '../core/ids.ts';
import type { Message } from '../core/message.ts';

/** One chunk of a snapshot transfer, or the acknowledgement that allows the next chunks. */
export type SnapshotTransfer =
  | {
      readonly type: 'snapshot-chunk';
      readonly term: number;
      readonly index: number;
      readonly snapshotTerm: number;
      readonly configuration: Uint8Array;
      readonly byteLength: number;
      readonly offset: number;
      readonly bytes: Uint8Array;
      /** CRC-32 of `bytes`. */
      readonly checksum: number;
      /** Hash of the snapshot's whole content, hexadecimal. It also identifies the transfer. */
      readonly contentHash: string;
    }
  | {
      readonly type: 'snapshot-progress';
      readonly term: number;
      readonly index: number;
      readonly nextOffset: number;
      readonly refused: boolean;
    };

/** Identifies a peer beyond its name: its data directory, and how often that has been started. */
export interface PeerIdentity {
  /** Random identity of the data directory, made when it was first used. */
  readonly instanceId: string;
  /** Number of this start of the data directory: 1, 2, 3, … */
  readonly incarnation: number;
  /**
   * Random name of this start. If a directory was rolled back by one start, the next start has the same number again,
   * but another `start`. Undefined from nodes that do not send it.
   */
  readonly start?: string | undefined;
  /**
   * Random names of earlier starts, newest first. If a start that a peer has seen is not among them, the directory is
   * an older copy.
   */
  readonly earlierStarts?: readonly string[] | undefined;
  /** Id of the cluster. Undefined until the node has learned it from the log. */
  readonly clusterId: string | undefined;
  /** Whether the peer may have lost what it acknowledged. It gives no vote until a leader has brought it up to date. */
  readonly isInDoubt?: boolean | undefined;
}

/**
 * How empty nodes find out whether they may bootstrap the cluster together, or are admitted by its leader.
 * - `empty`: the directory holds nothing.
 * - `fresh`: it holds the bootstrap configuration and nothing else: no vote given, no entry acknowledged.
 * - `used`: anything else.
 */
export type JoinPhase = 'empty' | 'fresh' | 'used';

export interface JoinProbe {
  /** A `join-request` is answered by a `join-answer`. Both identify the sender. */
  readonly type: 'join-request' | 'join-answer';
  readonly identity: PeerIdentity;
  readonly phase: JoinPhase;
  /** Hash of the initial cluster with which the sender was started. Undefined if there was none. */
  readonly bootstrapHash: string | undefined;
  /**
   * Answers only. `admitted`: the sender leads, and the asker's instance is registered in the committed log.
   * `another-instance`: another data directory is registered under the asker's name. `undecided`: anything else.
   */
  readonly verdict: 'admitted' | 'another-instance' | 'undecided';
  /** Where the sender's log ends. Undefined from nodes of the first versions. */
  readonly lastIndex?: number | undefined;
  /** Term of the sender's last entry. Undefined from an empty node, and from versions before 0.3.0. */
  readonly lastTerm?: number | undefined;
  /** An operator has forced the sender to bootstrap the cluster without waiting for every initial member. */
  readonly isToldToFound?: boolean | undefined;
  /**
   * The first index of the sender's log, if the log has nothing but its bootstrap snapshot. `phase` is then `used`,
   * because the first versions would bootstrap another cluster with a `fresh` node. 0 if the sender has no log yet and
   * can adopt a first index. Undefined if it cannot.
   */
  readonly beginning?: number | undefined;
}

/** Every kind of message that a transport carries. */
export type PeerPayload =
  | { readonly kind: 'raft'; readonly message: Message }
  | { readonly kind: 'snapshot'; readonly transfer: SnapshotTransfer }
  | { readonly kind: 'probe'; readonly probe: JoinProbe };

/**
 * Carries messages between nodes. It may lose, duplicate, delay and reorder them. The messages of one turn to one peer
 * travel in one frame. Sending never blocks: if its queue is full, a transport drops the message and calls
 * `onUnreachable`.
 */
export interface Transport {
  send(message: Message): void;
  /** Sends a message without entries at once, outside a turn and without causing one. */
  sendNow(message: Message): void;
  sendSnapshot(to: NodeId, transfer: SnapshotTransfer): void;
  sendProbe(to: NodeId, probe: JoinProbe): void;
  /**
   * Called after the sends of a turn, before its entries are applied. Messages that are sent outside a turn are not
   * followed by this call, so a transport must flush them by itself.
   */
  flush?(): void;
}

/** Whether a link to this peer may carry Raft's messages. */
export type PeerVerdict =
  | { readonly accept: true }
  /**
   * `superseded` means that this node has seen a later start of the same directory. `removed` means that the directory
   * belonged to a member that was removed. `rolled-back` is not sent any more: nodes of the first versions send it, and a node of these versions that receives
   * it permanently marks its directory as damaged.
   */
  | {
      readonly accept: false;
      readonly code: 'another-cluster' | 'another-instance' | 'rolled-back' | 'superseded' | 'removed';
      readonly reason: string;
    };

/** Methods that a transport calls. The driver queues the calls and acts at the end of the turn. */
export interface TransportHandler {
  onMessage(message: Message): void;
  onSnapshot(from: NodeId, transfer: SnapshotTransfer): void;
  onProbe(from: NodeId, probe: JoinProbe): void;
  onUnreachable(peer: NodeId): void;
  /** The peer's link closed unexpectedly, and an immediate reconnect failed. The peer is probably down. */
  onLinkClosed(peer: NodeId): void;
  /** Called once per handshake. The transport closes a refused link after sending the peer the code and the reason. */
  onPeerIdentity(peer: NodeId, identity: PeerIdentity): PeerVerdict;
  /**
   * A peer has closed the link, with the refusal of its `onPeerIdentity`. `superseded` and `rolled-back` put this node
   * in doubt. So does `already-running`, which a transport sends if the peer has a live link to another start of the
   * same directory. `removed` changes the node's condition until a leader sends to it.
   */
  onRefused(peer: NodeId, code: string, reason: string): void;
  /** A peer dials this member at this node's address. Only transports with addresses can detect that. */
  onSought?(): void;
}
