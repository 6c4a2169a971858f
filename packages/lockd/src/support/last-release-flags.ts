/**
 * Constant flags that this version sends, but does not read. The last release takes a sender without one for a version
 * that lacks the ability. They can go when the last release no longer reads them. docs/internals/compatibility.md also
 * lists the ordinary fields whose presence that release checks.
 */
export const LAST_RELEASE_FLAGS = {
  /** In the handshake between nodes. */
  hello: { leaseGrace: true },
  /** In the welcome to a client. */
  welcome: { leaseGrace: true, findsScheduleRecords: true },
  /** In a node's part of the history. */
  history: { marksKeyExpiries: true },
  /** The third field of forwarded renewals. */
  awaitsNotices: true,
} as const;
