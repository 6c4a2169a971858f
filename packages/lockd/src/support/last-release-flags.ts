/**
 * Constant flags that this version sends, but does not read. The last release takes a sender without one for a version
 * that lacks the ability. They can go when the last release no longer reads them.
 *
 * That release also checks the presence of some ordinary fields, so keep sending them. Without one, it does the
 * following:
 * - `index` in a node's part of the history: lists the node as missing in a search.
 * - `staying` in the answer to a leaver that must wait: counts no voter as staying.
 * - `isAddressProven` in an instance's report: takes a pod's `reason` for the result of its check of the other pods.
 * - `lastIndex` in a join probe: bootstraps with only a majority of the initial members.
 * - `beginning` in a join probe: begins the log at entry 1.
 * - `takesBackups`, `metrics` and `EMBEDDING` of an instance that two copies of lockd share in one process: refuses
 *   `init({ from })`, has no metrics, and treats the instance as a remote node.
 *
 * The tests whose titles begin with "the last release reads" fail if a field is missing.
 */
export const LAST_RELEASE_FLAGS = {
  /** In the handshake between nodes. Without it, the last release relies on only 84% of a lease. */
  hello: { leaseGrace: true },
  /** In the welcome to a client. Without the second, it warns that other jobs may hide a schedule's records. */
  welcome: { leaseGrace: true, findsScheduleRecords: true },
  /** In a node's part of the history. Without it, a search for losses drops some expired keyed locks. */
  history: { marksKeyExpiries: true },
  /** The third field of forwarded renewals. Without it, a leader holds acknowledgements back for that follower. */
  awaitsNotices: true,
} as const;
