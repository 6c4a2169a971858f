import { readJson } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';

/** Messages between two nodes over the peer link that are not Raft's. */
export type AppPayload = GatewayPayload | StatePayload | HistoryPayload;

/** A request for a node's history of a lock, and its answer, as JSON text. Sent only to nodes that support level 3. */
export type HistoryPayload =
  | { readonly type: 'history'; readonly id: number; readonly json: string }
  | { readonly type: 'history-answer'; readonly id: number; readonly json: string };

/** Messages to compare the states of nodes. Sent from level 2 on (../cluster/state-comparison.ts). */
export type StatePayload =
  /** Sent to the leader: the hash of this node's state at `index`. */
  | { readonly type: 'state-sum'; readonly index: number; readonly hash: string }
  /** Sent by the leader: the majority has another state at `index`. */
  | { readonly type: 'state-differs'; readonly index: number };

/**
 * Messages between the gateways of two nodes. A message may be lost with its link, and no node sends it again. A client
 * that misses an answer asks again.
 */
export type GatewayPayload =
  /**
   * Encoded commands of one turn (kind byte included), in order, for the leader to propose. The only possible answer is
   * `forward-refused`.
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
  /** Renewals for the leader, and their acknowledgements. `renewals` is a list of session, stamp, session, stamp, … */
  | { readonly type: 'renew'; readonly renewals: readonly number[] }
  | { readonly type: 'renewed'; readonly renewals: readonly number[] }
  /** Asks the leader for the index from which on a read that begins now may be answered. */
  | { readonly type: 'read-index'; readonly id: number }
  /** Answer to `read-index`. `index` is undefined if the asked node does not lead. Then ask again. */
  | { readonly type: 'read-answer'; readonly id: number; readonly index: number | undefined }
  /** An operator's request for the leader, and its answer, as JSON text (../cluster). */
  | { readonly type: 'admin'; readonly id: number; readonly json: string }
  | { readonly type: 'admin-answer'; readonly id: number; readonly json: string };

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
