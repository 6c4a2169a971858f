import type { LogIndex, NodeId, Term } from '../core/ids.ts';
import type { LogPoint } from '../core/log.ts';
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

/** Identifies a peer beyond its name: which data directory it uses, and which start of that directory this is. */
export interface PeerIdentity {
  /** Random identity of the data directory, made when it was first used. */
  readonly instanceId: string;
  /** How often a node has been started on this data directory, including this start. */
  readonly incarnation: number;
  /**
   * Random id of this process start. It tells two starts apart that have the same `incarnation`, which happens if the
   * directory was restored from an older copy. Undefined from nodes that do not send it.
   */
  readonly start?: string | undefined;
  /**
   * Random ids of the data directory's earlier starts, newest first. If a peer has seen a start that is not listed, the
   * directory is an older copy.
   */
  readonly earlierStarts?: readonly string[] | undefined;
  /** Id of the cluster. Undefined until the node has learned it from the log. */
  readonly clusterId: string | undefined;
  /**
   * Whether the peer may have lost entries that it acknowledged. It does not vote until a leader has updated its log.
   */
  readonly isInDoubt?: boolean | undefined;
}

/**
 * How much a node's data directory contains. Nodes without data exchange this to decide whether they may bootstrap a
 * cluster together, or must wait for a leader to admit them.
 * - `empty`: nothing.
 * - `fresh`: only the bootstrap configuration. The node has not voted or acknowledged an entry.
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
   * Meaningful only in a `join-answer`. `admitted`: the sender is the leader, and the committed log registers the
   * requester's data directory. `another-instance`: another data directory is registered under the requester's name.
   * `undecided`: anything else.
   */
  readonly verdict: 'admitted' | 'another-instance' | 'undecided';
  /** Index of the sender's last log entry. A leader that admits an empty directory sends its commit index instead. */
  readonly lastIndex: number;
  /** Term of the sender's last entry. Undefined from an empty node. */
  readonly lastTerm?: number | undefined;
  /** An operator has forced the sender to bootstrap the cluster without waiting for every initial member. */
  readonly isToldToFound?: boolean | undefined;
  /**
   * The sender's first log index, if its log has only the bootstrap snapshot. Otherwise 0, or undefined without the
   * option `firstIndex`. A sender with only that snapshot reports the phase `used`, because a node without that option
   * would bootstrap a second cluster together with a `fresh` node.
   */
  readonly beginning?: number | undefined;
}

/** Returns the entry that a probe reports. Undefined from an empty node. */
export function logPointIn({ lastIndex, lastTerm }: JoinProbe): LogPoint | undefined {
  if (lastTerm === undefined) return undefined;
  return { index: lastIndex as LogIndex, term: lastTerm as Term };
}

/** Every kind of message that a transport carries. */
export type PeerPayload =
  | { readonly kind: 'raft'; readonly message: Message }
  | { readonly kind: 'snapshot'; readonly transfer: SnapshotTransfer }
  | { readonly kind: 'probe'; readonly probe: JoinProbe };

/**
 * Carries messages between nodes. It may lose, duplicate, delay and reorder them. Messages to one peer are batched into
 * one frame per turn. Sending never blocks: if its queue is full, a transport drops the message and calls
 * `onUnreachable`.
 *
 * In lockd, `PeerTransport` implements it.
 */
export interface Transport {
  send(message: Message): void;
  /**
   * Sends a message that carries no entries immediately, without waiting for `flush` or waking the node's main loop.
   */
  sendNow(message: Message): void;
  sendSnapshot(to: NodeId, transfer: SnapshotTransfer): void;
  sendProbe(to: NodeId, probe: JoinProbe): void;
  /**
   * Called once the node's main loop has sent a turn's messages, before it applies entries. No such call follows
   * messages that are sent outside the loop, so a transport must flush those by itself.
   */
  flush?(): void;
}

/** Whether a link to this peer may carry Raft's messages. */
export type PeerVerdict =
  | { readonly accept: true }
  /**
   * `superseded` means that the peer's data directory is an outdated copy: this node has seen a later start of it.
   * `removed` means that the directory belonged to a removed member.
   */
  | {
      readonly accept: false;
      readonly code: 'another-cluster' | 'another-instance' | 'superseded' | 'removed';
      readonly reason: string;
    };

/**
 * Callbacks from a transport to the driver, which processes them at the end of the event loop iteration.
 *
 * `PeerHandler` implements it.
 */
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
   * A peer has refused this node's handshake and closed the link. The codes `superseded` and
   * `already-running` (the peer is connected to another process with the same directory) make this node suspect that
   * its directory is a copy. `removed` sets the node's condition until a leader contacts it.
   */
  onRefused(peer: NodeId, code: string, reason: string): void;
  /**
   * A peer has dialed this node's address to reach this member, which is evidence that this node is not a stray copy.
   * Only transports with addresses can detect that.
   */
  onSought?(): void;
}
