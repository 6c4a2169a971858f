import type { NodeId, Random } from '@lockd/raft';
import type { PeerIdentity, Standing, TransportHandler, TurnSchedule } from '@lockd/raft/node';
import type { MetricsRegistry } from '../metrics/registry.ts';
import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { Logger } from '../support/log.ts';
import type { AppPayload } from './app-payload.ts';
import type { PeerHello } from './handshake.ts';
import type { NodeVersion } from './node-version.ts';

export interface PeerTransportOptions {
  readonly name: NodeId;
  /** The other members at the start, with their peer addresses (`host:port`). */
  readonly peers: ReadonlyMap<NodeId, string>;
  readonly bootstrapHash: string | undefined;
  /** Names in `--initial-cluster`. Sent to every peer. */
  readonly initialCluster?: readonly string[];
  /**
   * Whether members are added automatically, as with `embed()`. It is then normal for a new member to be refused as
   * unknown, because it often dials a peer that has not applied the membership change yet.
   */
  readonly isInstance?: boolean;
  /**
   * Begins to connect to `host:port`. Throws only if the address is invalid. The socket reports all other errors by
   * `close`.
   */
  readonly dial: (address: string) => FrameSocket;
  readonly turns: Pick<TurnSchedule, 'wakeToSend'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: MetricsRegistry;
}

/** Callbacks for peer events and non-Raft messages, implemented by the layer that serves clients. */
export interface AppHandler {
  onPayload(from: NodeId, payload: AppPayload): void;
  /** Called before `onPeerUp`, with the members that a peer knows and their addresses. */
  onMembersReported(members: Readonly<Record<string, string>>): void;
  /** The link to this peer is open. `clientAddressOf(peer)` may have changed. */
  onPeerUp(peer: NodeId): void;
  /** The connection to `peer` has closed. Unanswered messages to it may be lost. */
  onPeerDown(peer: NodeId): void;
}

export interface TransportDependencies {
  readonly handler: TransportHandler;
  /** Returns the identity of this node's data directory. While it is undefined, no peer connection is opened. */
  readonly identity: () => PeerIdentity | undefined;
  /** Whether this node's data directory may be a copy, so that it may only probe peers (see `OpenDriver.isApart`). */
  readonly isApart: () => boolean;
  /** Address at which clients reach this node. Sent to every peer. */
  readonly clientAddress: string | undefined;
  /** Address at which peers reach this node. Sent to every peer. */
  readonly peerAddress: string | undefined;
  /** The members and their peer addresses. Sent to every peer. */
  readonly members: () => Readonly<Record<string, string>>;
  /** Whether the data directory with this id belonged to a member that was removed. */
  readonly hasRemoved: (instanceId: string) => boolean;
  /** Whether this data directory may be the successor of the one that is connected under its name. */
  readonly maySucceed?: (peer: NodeId, identity: PeerIdentity) => boolean;
  /** Version of the program that this node runs. Sent to every peer. */
  readonly software: NodeVersion;
  /** Whether this node's disk is too full to grant locks. Sent to every peer, a few times a second. */
  readonly isDiskFull?: () => boolean;
  /**
   * Returns this node's encoded `HealthReport`. It is called a few times a second for each peer, and sent if it has
   * changed.
   */
  readonly health?: () => string;
  /** Returns the current cluster level. A peer that does not support it is refused. */
  readonly requiredLevel: () => number;
  /** Returns the facts that decide which of two conflicting clusters stops. Sent to every peer. */
  readonly standing?: () => Standing | undefined;
  /** Called with each handshake from a node of another cluster. The connection to such a node is never kept. */
  readonly onOtherCluster?: (clusterId: string, hello: PeerHello) => void;
  readonly app: AppHandler;
}
