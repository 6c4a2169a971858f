/**
 * Limits of the gateway, the part of a node that handles client connections. Limits that clients also need to know are
 * in `LIMITS` of the protocol module.
 */
export const GATEWAY_LIMITS = {
  /** A connection that has not sent its `hello` message within this time is closed. */
  helloTimeoutMs: 10_000,
  /** Size of the first frame of a connection. The longest hello is smaller, even if every character is escaped. */
  maxHelloBytes: 262_144,
  /**
   * Maximum total number of map keys in one frame. This is enough for a session's 1,024 pending operations, each with
   * full metadata.
   */
  maxKeysPerFrame: 65_536,
  maxConnections: 20_000,
  /** Maximum number of auth tokens in the files of --client-token-file. */
  maxClientTokens: 100,
  /** Maximum bytes in the write buffer of a client's socket. Beyond this the connection is closed. */
  maxBufferedBytes: 16_777_216,
  /** Maximum time spent on the messages of one frame per turn. The rest wait for the next turn. */
  maxFrameMs: 10,
  /** Maximum number of sessions of closed connections that are detached per turn. */
  maxDetachesPerTurn: 2000,
  /** Maximum number of messages in one outgoing frame. */
  maxMessagesPerFrame: 8192,
  /** Maximum number of unanswered operations of one session. Further operations are refused. */
  maxUnansweredPerSession: 4096,
  /**
   * Maximum holders plus reservations of a shared lock. Beyond this, acquires with `minHold` or `lockDelay` are
   * refused.
   */
  maxReservedShares: 100_000,
  /**
   * Maximum number of unanswered session opens and reads on one connection. The same limit applies separately to
   * attaches. Further requests are refused.
   */
  maxRequestsPerConnection: 1024,
  /**
   * Maximum numbers of unanswered keyed acquires on one connection and on this node. Further acquires are refused.
   * Extends and releases are refused at twice these numbers, so that waits cannot block them.
   */
  maxKeyedPerConnection: 10_000,
  maxKeyedPerNode: 50_000,
  /** Maximum number of pending `watch` requests on this node. Further requests are refused. */
  maxWatchesPerNode: 50_000,
  /** Maximum size of an HTTP request body. The longest valid body is smaller, even if every character is escaped. */
  maxHttpBodyBytes: 32_768,
  /** Maximum number of waiting HTTP acquires. Each occupies a connection, so this is half of `maxConnections`. */
  maxHttpWaits: 10_000,
  /**
   * Maximum number of unanswered HTTP requests on one connection. This also bounds the responses that a client has not
   * read.
   */
  maxPipelinedRequests: 32,
  /**
   * Work budget for reads per turn, measured in response rows. Entries that a read only scans count too, and one slice
   * of a `list` uses the whole budget.
   */
  maxRowsPerTurn: 1000,
  /**
   * New acquires are refused while more entries than this are proposed and not committed, or more bytes than
   * `overloadedBytes` wait to be proposed.
   */
  maxUncommittedEntries: 30_000,
  overloadedBytes: 8_388_608,
  /** Maximum bytes of commands that are proposed or forwarded at once. More commands are split into several batches. */
  maxBatchBytes: 1_048_576,
  /**
   * After a leader has refused forwarded commands, the node forwards nothing for this long, unless the leader changes
   * before.
   */
  refusedPauseMs: 50,
  /** Maximum time by which the leader delays commands to propose them in one batch (see group-commit.ts). */
  gatherMs: 4,
  /**
   * Maximum bytes of commands that wait for a leader, or for Raft to accept them. Beyond this, sessions are asked to
   * reattach.
   */
  maxWaitingBytes: 67_108_864,
  /** Maximum number of reads on this node that wait for a heartbeat round or for a leader. */
  maxWaitingReads: 100_000,
  /**
   * Maximum number of forwarded renewal messages that a new leader buffers until it is ready. Further messages are
   * dropped, and clients renew again.
   */
  maxEarlyRenewals: 1000,
} as const;
