import { readJson } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';

/** A message between two nodes that shares the peer connection with Raft, but is not a Raft message. */
export type AppPayload = GatewayPayload | StatePayload | HistoryPayload;

/**
 * A request for a node's history of a lock, or its answer, as JSON. Sent only to nodes that support cluster level 3.
 */
export type HistoryPayload =
  | { readonly type: 'history'; readonly id: number; readonly json: string }
  | { readonly type: 'history-answer'; readonly id: number; readonly json: string };

/** Messages that compare the nodes' state hashes, from cluster level 2 on. See ../cluster/state-comparison.ts. */
export type StatePayload =
  /** Sent to the leader: the hash of this node's state at `index`. */
  | { readonly type: 'state-sum'; readonly index: number; readonly hash: string }
  /** Sent by the leader: the receiver's state hash at `index` differs from the majority's. */
  | { readonly type: 'state-differs'; readonly index: number };

/**
 * Messages with which a node passes its clients' requests to the leader, and their answers. Nodes never resend a
 * message that is lost with a connection. The client retries instead.
 */
export type GatewayPayload =
  /**
   * A batch of encoded commands, each with its kind byte, that the leader should propose in order. The leader answers
   * only if it refuses them, with `forward-refused`.
   */
  | {
      readonly type: 'forward';
      readonly batch: number;
      readonly start: number;
      readonly ends: Uint32Array;
      readonly bytes: Uint8Array;
    }
  /** Answer to `forward`: no command of this batch was proposed. */
  | { readonly type: 'forward-refused'; readonly batch: number; readonly reason: string }
  /**
   * Session renewals for the leader, and their acknowledgements. `renewals` is a flat array of pairs: a session id,
   * then the stamp that identifies the renewal. `noticeIndexes` has, for each pair, the entry that the receiver must
   * apply before it passes the acknowledgement on.
   */
  | { readonly type: 'renew'; readonly renewals: readonly number[] }
  | { readonly type: 'renewed'; readonly renewals: readonly number[]; readonly noticeIndexes: readonly number[] }
  /** Asks the leader for a read index: the log index that must be applied before a read that begins now is answered. */
  | { readonly type: 'read-index'; readonly id: number }
  /**
   * Answer to `read-index`. `index` is undefined if the node is not the leader, and the sender should retry.
   * `unreached` names sessions that have not reached this leader.
   */
  | {
      readonly type: 'read-answer';
      readonly id: number;
      readonly index: number | undefined;
      readonly unreached?: readonly number[];
    }
  /** An operator's request for the leader, and its answer, as JSON text (../cluster). */
  | { readonly type: 'admin'; readonly id: number; readonly json: string }
  | { readonly type: 'admin-answer'; readonly id: number; readonly json: string };

/** Sends lockd's own messages, as opposed to Raft's, to a peer. `PeerTransport` implements it. */
export interface AppSender {
  /** Sends a message to a node. Returns false if there is no link to it, or if the link's queue is full. */
  sendApp(to: NodeId, payload: AppPayload): boolean;
}

const JSON_BOUNDS = { maxDepth: 16, maxValues: 100_000, maxKeys: 65_536 };

/** Parses the `json` of a payload. Returns undefined if it is malformed or exceeds the bounds. */
export function payloadContent(json: string): unknown {
  try {
    return readJson(json, JSON_BOUNDS);
  } catch {
    return undefined;
  }
}
