/** The vocabulary in which nodes report their health, and the use of the cluster by each credential. */

/** Every condition that a node reports, with its effect. docs/operate.md explains them. */
export const CONDITION_EFFECTS = {
  'not-serving': 'refuses-locks',
  'no-leader': 'refuses-locks',
  'disk-full': 'refuses-locks',
  'disk-stalled': 'refuses-locks',
  'table-full': 'refuses-locks',
  'records-full': 'refuses-jobs',
  'record-share': 'refuses-jobs',
  quota: 'refuses-requests',
  forbidden: 'refuses-requests',
  overloaded: 'refuses-requests',
  'no-memory': 'refuses-requests',
  'no-record-room': 'refuses-requests',
  'unacknowledged-answers': 'refuses-requests',
  'pending-requests': 'refuses-requests',
  'connection-limit': 'refuses-requests',
  'table-limit': 'refuses-requests',
  'access-file-invalid': 'prevents-restart',
  'token-file-invalid': 'prevents-restart',
  'certificate-invalid': 'prevents-restart',
  'access-files-differ': 'warning',
  'quotas-not-enforced': 'warning',
  connectivity: 'warning',
  'split-brain-risk': 'warning',
  membership: 'warning',
} as const;

export type ConditionCode = keyof typeof CONDITION_EFFECTS;

/** Something that is wrong with a node. Later versions may add codes and effects. */
export interface Condition {
  /** A stable name, such as `disk-full` or `quota`. */
  readonly code: string;
  /**
   * `refuses-locks`; `refuses-jobs`, while locks still work; `refuses-requests`, if some were refused in the last
   * minute; `prevents-restart`, if the node works but could not start again; or `warning`.
   */
  readonly effect: string;
  /** The cause and the remedy. */
  readonly message: string;
  /** Set if the condition concerns only this credential of the access file. */
  readonly credential?: string | undefined;
}

/** What a credential of the access file uses in the whole cluster. */
export interface CredentialUsage {
  /** Null for the records whose names no credential may use. */
  readonly credential: string | null;
  /** Limit of the sum of the next two fields. Null if there is none. */
  readonly quota: number | null;
  /** Locks that its sessions hold or wait for. */
  readonly sessionLocks: number;
  /** The same for its keyed locks, including those of the HTTP API and the Redis adapter. */
  readonly keyedLocks: number;
  /** Completions and latches whose longest matching `use` prefix is one of its own. Null while the node counts them. */
  readonly records: number | null;
  /** Estimated memory of those records. */
  readonly recordBytes: number | null;
}
