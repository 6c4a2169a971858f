/** Size limits and timeouts of the connections between nodes. */
export const PEER_LIMITS = {
  /** Maximum size of a WebSocket message. Larger than any single entry, snapshot chunk or append message. */
  maxFrameBytes: 16_777_216,
  /**
   * Bulk data (entries, snapshots, forwarded commands) is queued while it would grow the send buffer beyond this size.
   */
  bulkWindowBytes: 1_048_576,
  /**
   * Maximum queued bulk data per peer. Further messages are dropped, and the peer is reported to Raft as unreachable.
   */
  maxQueuedBulkBytes: 16_777_216,
  /** A peer connection is closed if its send buffer, including votes and heartbeats, exceeds this size. */
  maxBufferedBytes: 33_554_432,
  handshakeTimeoutMs: 2000,
  /**
   * After a connection is lost, the immediate reconnect must succeed within this time, or the peer is presumed down.
   */
  evidenceTimeoutMs: 250,
  minRedialDelayMs: 20,
  maxRedialDelayMs: 500,
  /** Delay before reconnecting after either node has refused the other's handshake. */
  refusedRedialDelayMs: 2000,
  /** First reconnect delay after a peer has refused this node as unknown. It doubles up to `refusedRedialDelayMs`. */
  unknownRedialDelayMs: 50,
  /** Interval at which this node probes a peer that is responsible for dialing but has not connected. */
  askAfterMs: 2000,
  /** If a peer answers this many probes and still does not connect, it probably has a wrong address for this node. */
  answersWithoutLink: 3,
  /**
   * An unreachable peer is logged after `warnAfterMs`. A changed error is logged too, at most once per `warnEveryMs`.
   */
  warnAfterMs: 5000,
  warnEveryMs: 60_000,
  /** After a goodbye, an unreachable peer is logged only as info for this long, as the alert LockdMemberDown waits. */
  restartMs: 180_000,
  /**
   * A ping is sent if nothing else was sent for `pingAfterMs`. The connection is closed and dialed again if nothing
   * arrives for `silentAfterMs`.
   */
  pingAfterMs: 1000,
  silentAfterMs: 5000,
  /**
   * If a second process connects with a connected peer's data directory, the connected peer has this long to show that
   * it is alive. Idle nodes ping within 1.5 s.
   */
  rivalTimeoutMs: 2700,
  /**
   * A message proves that a peer is alive only if it arrives at least this long after the liveness check began. An
   * earlier message may have been sent before the process died.
   */
  rivalProofMs: 1000,
  /** How long a node keeps reporting a copy of a member's data directory after the last contact with that copy. */
  copyReportedMs: 30_000,
  /** How long a node keeps its split-brain alarm raised after the last contact with another cluster. */
  alarmMs: 30_000,
  /** Limits that reject malformed frames: the entries in one batch, and the messages in one frame. */
  maxEntriesPerRun: 1_048_576,
  maxItemsPerFrame: 65_536,
} as const;
