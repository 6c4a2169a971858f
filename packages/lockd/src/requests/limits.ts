/**
 * Limits of the gateway, the part of a node that handles client connections. Limits that clients also need to know are
 * in `LIMITS` of the protocol module.
 */
export const GATEWAY_LIMITS = {
  /** A connection that has not sent its hello by then is closed. */
  helloTimeoutMs: 10_000,
  /** Size of the first frame of a connection. The longest hello is smaller, even if every character is escaped. */
  maxHelloBytes: 262_144,
  /** Keys of all maps in one frame. A session's window of 1,024 operations needs fewer, each with full metadata. */
  maxKeysPerFrame: 65_536,
  maxConnections: 20_000,
  /** Tokens in the files of --client-token-file. */
  maxClientTokens: 100,
  /** Bytes that were given to a connection's socket and not taken by the kernel. Beyond this the connection is cut. */
  maxBufferedBytes: 16_777_216,
  /** Time for the messages of one frame in one turn. The rest waits for the next turn. */
  maxFrameMs: 10,
  /** Sessions of closed connections that are detached in one turn. Further connections wait for the next turn. */
  maxDetachesPerTurn: 2000,
  /** Messages in one outgoing frame. */
  maxMessagesPerFrame: 8192,
  /** Operations of one session without an answer. The next one is refused. */
  maxUnansweredPerSession: 4096,
  /** Holders of a shared name, reservations included. Beyond this, grants that may leave a reservation are refused. */
  maxReservedShares: 100_000,
  /**
   * Opens and reads of one connection without an answer. Attaches have a bound of the same size. The next one is
   * refused.
   */
  maxRequestsPerConnection: 1024,
  /**
   * Keyed acquires without an answer, on one connection and on this node. The next one is refused. Extends and
   * releases are refused at twice these numbers, so that waits cannot block them.
   */
  maxKeyedPerConnection: 10_000,
  maxKeyedPerNode: 50_000,
  /** Pending `watch` requests on this node. The next one is refused. */
  maxWatchesPerNode: 50_000,
  /** Body of an HTTP request. The longest valid one is smaller, even if every character is escaped. */
  maxHttpBodyBytes: 32_768,
  /** Open HTTP acquires with a wait. Each occupies a connection, so this is half of `maxConnections`. */
  maxHttpWaits: 10_000,
  /** HTTP requests of one connection without a response. This also bounds the responses that a client has not read. */
  maxPipelinedRequests: 32,
  /** Work for reads in one turn, in rows of an answer. What a read visits counts too, and a slice of a `list` counts as this many. */
  maxRowsPerTurn: 1000,
  /**
   * New acquires are refused while more entries than this are proposed and not committed, or more bytes than
   * `overloadedBytes` wait to be proposed.
   */
  maxUncommittedEntries: 30_000,
  overloadedBytes: 8_388_608,
  /** Bytes of commands that are proposed or forwarded at once. A turn with more does so several times. */
  maxBatchBytes: 1_048_576,
  /**
   * After a leader has refused forwarded commands, the node forwards nothing for this long, unless the leader changes
   * before.
   */
  refusedPauseMs: 50,
  /** How long commands wait on the leader to be proposed with others (see group-commit.ts). */
  gatherMs: 4,
  /** Bytes of commands that wait for a leader or for room. Beyond this, sessions are asked to reattach. */
  maxWaitingBytes: 67_108_864,
  /** Reads that wait on this node for a round or for a leader. */
  maxWaitingReads: 100_000,
  /**
   * Frames of renewals that a new leader keeps until it can accept renewals. Beyond this they are dropped, and clients
   * renew again.
   */
  maxEarlyRenewals: 1000,
} as const;
