/** Bounds of a link between two nodes. */
export const PEER_LIMITS = {
  /** One WebSocket message. Larger than any single entry, snapshot chunk or append message. */
  maxFrameBytes: 16_777_216,
  /** Bytes of entries, snapshots and forwarded commands that were given to a socket and not taken by the kernel. */
  bulkWindowBytes: 1_048_576,
  /** Bytes that wait for room in `bulkWindowBytes`. Further ones are dropped, and Raft sees an unreachable peer. */
  maxQueuedBulkBytes: 16_777_216,
  /**
   * Bytes that were given to a socket and not taken by the kernel, votes, heartbeats and answers included. Beyond this
   * the link is cut.
   */
  maxBufferedBytes: 33_554_432,
  handshakeTimeoutMs: 2000,
  /**
   * After a link has ended, dialling again at once must succeed within this time. Otherwise the peer is probably down.
   */
  evidenceTimeoutMs: 250,
  minRedialDelayMs: 20,
  maxRedialDelayMs: 500,
  /** Delay after one side has refused the other. */
  refusedRedialDelayMs: 2000,
  /** First delay after a peer has refused this node as unknown. It doubles up to `refusedRedialDelayMs`. */
  unknownRedialDelayMs: 50,
  /** If the peer has to dial and does not, this node asks it for the reason, once in this time. */
  askAfterMs: 2000,
  /** After this many answers without a link, the peer probably dials this node at a wrong address. */
  answersWithoutLink: 3,
  /**
   * If a peer cannot be reached, the log gives the reason after this time. It gives a new reason too, but not more
   * often than `warnEveryMs`.
   */
  warnAfterMs: 5000,
  warnEveryMs: 60_000,
  /**
   * A ping is sent if nothing else was sent for `pingAfterMs`. The link is cut and dialled again if nothing arrives for
   * `silentAfterMs`.
   */
  pingAfterMs: 1000,
  silentAfterMs: 5000,
  /**
   * If another start of a connected peer's directory wants a link, the connected one has this long to answer. Quiet
   * nodes ping within 1.5 s.
   */
  rivalTimeoutMs: 2700,
  /** An answer is a sign of life only if it comes this long after the question. An earlier one may be from a process that has died. */
  rivalProofMs: 1000,
  /** How long a node reports a copy of a member's data directory after it was last seen. */
  copyReportedMs: 30_000,
  /** How long a node reports another cluster after the last contact with it. */
  alarmMs: 30_000,
  /** These two bound the entries in one run and the items in one frame, against invalid input. */
  maxEntriesPerRun: 1_048_576,
  maxItemsPerFrame: 65_536,
} as const;
