/**
 * What client and server say to each other: protocol version 1 (docs/protocol.md).
 *
 * A WebSocket frame is a list of messages; a message is a list that begins with its name. The same lists travel
 * as JSON text (`lockd.v1.json`) or as MessagePack (`lockd.v1.msgpack`). Numbers are unsigned integers below 2^53;
 * durations are milliseconds; absent is `null`. Trailing elements that a receiver does not know are ignored.
 *
 * Two number spaces: `session, seq` name an operation of a session (each `seq` used once, rising by one, replicated
 * and applied at most once); `id` names a request of a connection (never replicated).
 * A request for a lock is named for its whole life, as waiter and as grant, by its handle: the `seq` of its acquire.
 */
import type { Condition, CredentialUsage } from './conditions.ts';
import type { ErrorCode, Outcome } from './error-codes.ts';
import type { LockSearch, SessionOrder } from './search.ts';

export const PROTOCOL_VERSION = 1;
export const SUBPROTOCOL_JSON = 'lockd.v1.json';
export const SUBPROTOCOL_MSGPACK = 'lockd.v1.msgpack';

/** The reason in `session-ended` if an operator ends the session. The cluster keeps its locks until it is closed or expires. */
export const SESSION_ENDING = 'ending';

/** A member of the cluster. */
export interface Member {
  readonly name: string;
  /** WebSocket URL for clients, or null if it is not known yet. */
  readonly client: string | null;
  readonly role: 'voter' | 'learner';
}

/** The process that owns a session. The client reports `program`, `host` and `pid`, which are not verified. */
export interface Identity {
  /** Base name of the script or executable. */
  readonly program?: string | undefined;
  readonly host?: string | undefined;
  readonly pid?: number | undefined;
  /** IP address from which the client connected last. Absent if the client runs in the node's process. */
  readonly address?: string | undefined;
  /** Name of the client's credential in the node's access file, which lists credentials and their rights. */
  readonly credential?: string | undefined;
}

/** Who took a lock from its holder by force, and why. A field is absent if it is unknown. */
export interface ForcedBy {
  /**
   * Name of the credential that authorized the request, from the node's access file (its list of credentials and their
   * rights). Needs cluster level 3.
   */
  readonly credential?: string | undefined;
  /**
   * The `by` label in the metadata of the request that took the lock, or else the program and host that sent the
   * request. The value is not verified.
   */
  readonly by?: string | undefined;
  /** The `reason` label in the metadata of the request that took the lock. */
  readonly reason?: string | undefined;
}

/** First message of a connection, alone in its frame. */
export interface Hello {
  readonly version: number;
  /** Name and version of the client software, for people. */
  readonly client: string;
  /** Shown with the sessions of this connection, from cluster level 3 on. */
  readonly identity?: Omit<Identity, 'address' | 'credential'> | undefined;
  /** Bearer credential, where the server asks for one. */
  readonly credentials?: string | null;
  /**
   * Id of the expected cluster, learnt from an earlier welcome. A node of another cluster refuses with LOCKD_PROTOCOL.
   */
  readonly clusterId?: string | null;
  /** Sessions to go on with: attached through the log, each answered by `attached` or `error` under `id` 0. */
  readonly sessions?: readonly (readonly [session: number, nonce: string, epoch: number])[] | null;
  /** Do not attach here unless this node leads or knows no leader: the welcome names who does. */
  readonly onlyLeader?: boolean | null;
}

export interface Welcome {
  readonly version: number;
  readonly clusterId: string;
  readonly node: string;
  /** Who leads, as far as this node knows. */
  readonly leader: { readonly name: string; readonly client: string | null } | null;
  /** Whether this node is the leader and serves. */
  readonly isLeader: boolean;
  readonly members: readonly Member[];
  /** This node's applied index, or 0 if `clusterId` is empty: goes into `open` as `openedAfter`. */
  readonly index: number;
  /** Cluster level that this node has applied (docs/upgrade.md). Absent from the first release, which is at level 1. */
  readonly level?: number;
  /** Whether the sessions of the hello are being attached here. */
  readonly attaching: boolean;
  /** Every member, as leader, keeps leases a sixth longer than they are long. False or absent: some member may not. */
  readonly leaseGrace?: boolean;
  /** An operator has made this cluster the successor of a lost one. Null or absent: it succeeds none. */
  readonly succession?: Succession | null;
  /** The family of a successor that this node's instances would create if none of them knew this cluster. */
  readonly nextFamily?: string;
  readonly limits: { readonly maxFrameBytes: number; readonly maxNameBytes: number; readonly window: number };
  /** The client's entry in the access file. Absent if it has none, and before 0.4.0. */
  readonly credential?: CredentialInfo;
}

/** A credential, and the locks that it may see. Answers leave out all other locks. */
export interface CredentialInfo {
  readonly name: string;
  /** The first 20 prefixes of the names that it may see. `['']` means all names. */
  readonly prefixes: readonly string[];
  readonly prefixCount: number;
}

export interface Succession {
  /**
   * ID of the original cluster. A cluster that replaces it after a disaster has the same `family`, and so does every
   * later replacement.
   */
  readonly family: string;
  /** First log index of this cluster. It is larger than every fencing token of its predecessors. */
  readonly firstIndex: number;
}

export interface OpenOptions {
  /** The session cannot be resumed: after its connection closes it ends at its deadline. */
  readonly connectionBound?: boolean;
  /** The session ends at once when its connection closes (outside promises 6 and 7). Implies `connectionBound`. */
  readonly releaseOnDisconnect?: boolean;
  /** Strings for people: host, pid, name. */
  readonly metadata?: Readonly<Record<string, string>>;
}

/**
 * Options of an acquire that asks for more than a plain exclusive lock. Those marked "Level 2" need that cluster level:
 * nodes of the first release ignore options that they do not know.
 */
export interface AcquireOptions {
  /** Default: `exclusive`. */
  readonly mode?: 'exclusive' | 'shared';
  /**
   * Asks for a permit of a semaphore with this many slots. There are never more permits than the smallest limit among
   * their holders and the newcomer; a lock counts as a limit of 1. At level 1 the name's first request fixes the limit.
   */
  readonly permits?: number;
  /** Asks for so many permits at once, up to `permits` and 1,000. LOCKD_LIMIT if the limit sinks below it. Level 2. */
  readonly count?: number;
  /** The grant ends after this time, whoever renews. */
  readonly maxHoldMs?: number;
  /** The name stays reserved until this long after the grant, also if it is released sooner. */
  readonly minHoldMs?: number;
  /** The name stays reserved for this long after an end that was no release. */
  readonly lockDelayMs?: number;
  /** The client sends `confirm` when it knows of the grant. What ends before then leaves no reservation. Level 2. */
  readonly confirms?: boolean;
  /** Strings for people, escaped like names. The server shows a key `__proto__` as U+FDD0 `005f_proto__`. */
  readonly metadata?: Readonly<Record<string, string>>;
  /**
   * Re-entry: handles of this session. If one of them holds the name, the request shares its hold. The server does not
   * end a re-entry for its `leaseMs` or `maxHoldMs`: the client releases it. From level 2 on the longer `minHoldMs` and
   * `lockDelayMs` count, and readers get in when only shared re-entries are left.
   */
  readonly reenter?: readonly number[];
  /**
   * Handles that the caller holds. If it would wait for one of them, it gets LOCKD_SELF_DEADLOCK. Deadlocks between
   * callers are found by these handles, too.
   */
  readonly holding?: readonly number[];
  /**
   * The request goes to the front, and takes the lock from its holder. The holder of an `acquire-all` loses every name.
   * From level 2 on its other names are free when it has sent `release` for its handle (answered LOCKD_NOT_HELD), or
   * after its TTL. So a client sends that when it hears `stolen`.
   */
  readonly steal?: boolean;
  /**
   * With `steal`: sends `wanted` to all who hold the name now, and takes it from them after this time. Later holders
   * keep it. Level 2.
   */
  readonly stealAfterMs?: number;
  /** Key of `once`: answered `ok` with `{"done": true}` if its work is recorded as done for this name. */
  readonly onceKey?: string;
  /**
   * With `onceKey`: if the holder is running another key when the request arrives, it is answered `ok` with
   * `{"done": true, "skipped": true}` instead of waiting. Level 3.
   */
  readonly skipIfRunning?: boolean;
  /**
   * The request waits until so many keys, up to 1,000, are counted in the latch of this name, and is then answered `ok`
   * with `{"done": true}`. It holds nothing, and a lock of the same name is independent. Level 2.
   */
  readonly latch?: number;
}

/** Metadata of a forced operation. The keys `by` and `reason` go into the audit log. */
type AuditMetadata = Readonly<Record<string, string>> | null;

/** The messages from client to server. Each comment names the answers; any of them may also be answered by `error`. */
export type ClientMessage =
  /** Answer: `welcome`. */
  | readonly ['hello', Hello]
  /** Answer: `opened`. */
  | readonly ['open', id: number, nonce: string, ttlMs: number, openedAfter: number, options: OpenOptions | null]
  /** Answer: `attached`. */
  | readonly ['attach', id: number, session: number, nonce: string, epoch: number]
  /** Answer: `renewed`, or none. */
  | readonly ['renew', session: number, stamp: number]
  /** The client leaves on purpose, and closes the connection. */
  | readonly ['goodbye']
  /** Answer: `granted`, `waiting`, `ended`, or `ok` for work of `once` that is done, and for a latch. */
  | readonly [
      'acquire',
      session: number,
      seq: number,
      acked: number,
      name: string,
      waitMs: number,
      leaseMs: number | null,
      options: AcquireOptions | null,
    ]
  /**
   * The same for up to 1,000 different names (64 at level 1): exclusive, in one entry, with one token and one handle.
   */
  | readonly [
      'acquire-all',
      session: number,
      seq: number,
      acked: number,
      names: readonly string[],
      waitMs: number,
      leaseMs: number | null,
      options: AcquireOptions | null,
    ]
  /** Answer: `ok`, or LOCKD_NOT_HELD. */
  | readonly ['release', session: number, seq: number, acked: number, handle: number]
  /** Answer: `ok`. The request neither waits nor holds afterwards, whatever it did before. */
  | readonly ['cancel', session: number, seq: number, acked: number, handle: number]
  /** Answer: `ok`, or LOCKD_NOT_HELD. Says that the client knows of an `unconfirmed` grant. Level 2. */
  | readonly ['confirm', session: number, seq: number, acked: number, handle: number]
  /** Answer: `ok`, LOCKD_NOT_HELD, or LOCKD_INVALID if the grant has no lease of its own. */
  | readonly ['extend', session: number, seq: number, acked: number, handle: number, leaseMs: number]
  /**
   * From exclusive to shared. Answer: `ok` with `{"token": …}`, the same one, or LOCKD_CONFLICT while several handles
   * share the hold (level 2).
   */
  | readonly ['downgrade', session: number, seq: number, acked: number, handle: number]
  /** From shared to exclusive. Answer: `ok` with `{"token": …}`, a new one, or LOCKD_CONFLICT while others share it. */
  | readonly ['upgrade', session: number, seq: number, acked: number, handle: number]
  /**
   * Changes the limit of all who hold a permit or wait for one. Answer: `ok`, LOCKD_KIND_MISMATCH, or LOCKD_CONFLICT if
   * the name is not in use.
   */
  | readonly ['set-limit', session: number, seq: number, acked: number, name: string, limit: number]
  /**
   * Counts `key` once for good in the latch of this name, which is forgotten `keepMs` after its last new key. Answer:
   * `ok` with `{"counted": …}`. Level 2.
   */
  | readonly ['count-down', session: number, seq: number, acked: number, name: string, key: string, keepMs: number]
  /**
   * Ends what `minHoldMs` and `lockDelayMs` have left on a name, up to 1,000 reservations at a time. Answer: `ok` with
   * `{"ended": …, "isMore": …}`. Level 2.
   */
  | readonly ['unreserve', session: number, seq: number, acked: number, name: string, metadata?: AuditMetadata]
  /** Removes one completion of `once`. Answer: `ok` with `{"existed": …}`. Level 3. */
  | readonly [
      'reset-completion',
      session: number,
      seq: number,
      acked: number,
      name: string,
      key: string,
      metadata: AuditMetadata,
    ]
  /** Removes all counted keys of a latch. Answer: `ok` with `{"existed": …}`. Level 3. */
  | readonly ['reset-latch', session: number, seq: number, acked: number, name: string, metadata: AuditMetadata]
  /**
   * Ends one holder's permits with the reason `forced`, and reserves their slots for `lockDelayMs`. Answer: `ok` with
   * `{"existed": …}`. Level 3.
   */
  | readonly [
      'revoke-permit',
      session: number,
      seq: number,
      acked: number,
      name: string,
      holderSession: number,
      holderHandle: number,
      lockDelayMs: number,
      metadata: AuditMetadata,
    ]
  /** Records the work of `once` as done. Answer: `ok`. The lock stays until it is released. */
  | readonly ['complete', session: number, seq: number, acked: number, handle: number, onceKey: string, keepMs: number]
  /** Releases everything, and ends the session. Answer: `ok` or `session-ended`. */
  | readonly ['close', session: number, seq: number, acked: number]
  /** Answer: `requests`; none if the session is not attached to this connection. */
  | readonly ['ask', session: number, handles: readonly number[]]
  /**
   * Acquires a lock that belongs to `key` instead of a session. Safe to repeat. Answer: `result` with a
   * {@link KeyedGrant}, LOCKD_BUSY (also after `waitMs`), or LOCKD_NOT_HELD if the key's lock has ended. Level 3.
   */
  | readonly [
      'keyed-acquire',
      id: number,
      names: readonly string[],
      key: string,
      waitMs: number,
      leaseMs: number,
      options: KeyedOptions | null,
    ]
  /** Makes the lease last at least `leaseMs` from now. Answer: `result` with a {@link KeyedGrant}, or LOCKD_NOT_HELD. Level 3. */
  | readonly ['keyed-extend', id: number, names: readonly string[], key: string, leaseMs: number]
  /** Ends the key's lock or wait. Answer: `result` with `{"released": …}`, true if this request ended a hold. Level 3. */
  | readonly ['keyed-release', id: number, names: readonly string[], key: string]
  /**
   * Acquires a keyed lock that `value` identifies, without waiting. A lock without a lease never expires. Answer: `ok`
   * with `{"token": …}`, which is 0 if a name is taken. Level 3.
   */
  | readonly [
      'redis-acquire',
      session: number,
      seq: number,
      acked: number,
      names: readonly string[],
      value: string,
      leaseMs: number | null,
    ]
  /**
   * Restarts the lease if `value` holds all names, with the fencing token `token` unless that is null. Answer: `ok` with
   * `{"count": …}`, the number of names or 0. Level 3.
   */
  | readonly [
      'redis-extend',
      session: number,
      seq: number,
      acked: number,
      names: readonly string[],
      value: string,
      token: number | null,
      leaseMs: number,
    ]
  /** Releases the names that `value` holds. Answer: `ok` with `{"count": …}`. Level 3. */
  | readonly [
      'redis-release',
      session: number,
      seq: number,
      acked: number,
      names: readonly string[],
      value: string,
      token: number | null,
    ]
  /** The same for any value. Answer: `ok` with `{"count": …}`, or LOCKD_CONFLICT for other kinds of locks. Level 3. */
  | readonly ['redis-delete', session: number, seq: number, acked: number, names: readonly string[]]
  /** Answer: `result` with a {@link RedisEntry}, or null if the name is free. Linearizable. Level 3. */
  | readonly ['redis-get', id: number, name: string]
  /** Answer: `result` with a {@link NameInfo}, linearizable. */
  | readonly ['inspect', id: number, name: string]
  /**
   * Answer: one `result` with a {@link WatchResult}, as soon as the state's version differs from `version`. With null,
   * that is at once. Linearizable. Level 3.
   */
  | readonly ['watch', id: number, name: string, version: string | null, scope: WatchScope]
  /** Drops a pending `watch`. No answer, but the result of that watch may already be on its way. Level 3. */
  | readonly ['unwatch', id: number]
  /** Answer: `result` with up to `limit` {@link NameInfo} in order of names, those after `after` (null: from the start). With `search`, a `LockSearchResult`. */
  | readonly ['list', id: number, prefix: string, limit: number, after: string | null, search?: LockSearch | null]
  /** Answer: `result` with a `SessionList`, linearizable. */
  | readonly ['sessions', id: number, limit: number, order?: SessionOrder | null]
  /**
   * Cancels the waits of any session, and stops renewing it. Its locks stay until it is closed or expires. Safe to repeat.
   * Answer: `result` with its `SessionInfo` from before the request, or null if there is no such session. Level 3.
   */
  | readonly ['end-session', id: number, session: number, metadata: AuditMetadata]
  /** Answer: `result` with a `TopReport` about the names that start with `prefix`. Works without a leader. */
  | readonly ['top', id: number, prefix: string, order: 'wait' | 'grants', limit: number]
  /** Answer: `result` with the `LockHistory` of a period, which is open where it has null. Works without a leader. */
  | readonly ['history', id: number, name: string, since: number | null, until: number | null, limit: number]
  /** Like `history`, but only with holds that have ended: of all visible names that start with `name`, or only lost ones. From 0.4.0 on. */
  | readonly [
      'search-history',
      id: number,
      name: string,
      since: number | null,
      until: number | null,
      limit: number,
      isPrefix: boolean,
      isLostOnly: boolean,
    ]
  /** Answer: `result` with a {@link NodeStatus}. Works without a leader. */
  | readonly ['status', id: number]
  /** Changes who takes part. Answer: `result` with an {@link AdminAnswer}. */
  | readonly ['admin', id: number, op: string, args: Readonly<Record<string, unknown>>];

/** Why a request stopped waiting for a lock, or why a held lock ended without a release. */
export type EndReason =
  | 'wait-timeout'
  | 'cancelled'
  | 'lease-expired'
  | 'max-hold'
  | 'session-ended'
  | 'stolen'
  | 'forced'
  | 'revoked'
  | 'deadlock'
  | 'unknown';

export type KeyedOptions = Pick<AcquireOptions, 'mode' | 'permits' | 'metadata'>;

/** Value of `keyed-acquire` and `keyed-extend`. */
export interface KeyedGrant {
  readonly token: number;
  /** How long the lock may be relied on, in milliseconds from when the request was sent. */
  readonly validMs: number;
  /** A permit's slot, 1 to limit. */
  readonly slot?: number;
}

/** Value of `redis-get`. `value` is null if the name is held or reserved by anything but a lock of the Redis adapter. */
export interface RedisEntry {
  readonly value: string | null;
  readonly token: number;
}

export interface GrantDetail {
  /** A permit's slot, 1 to limit. */
  readonly slot?: number;
  /** All slots, if several permits were asked for. */
  readonly slots?: readonly number[];
  /** The lock's own lease in milliseconds. */
  readonly leaseMs?: number;
  /** Highest seq of this session that the log held when the grant was made: an own lease, or `maxHoldMs`, counts from its sending. */
  readonly after?: number;
  /** For a re-entry: handle of the request whose hold it shares, and how many share that. */
  readonly shares?: number;
  readonly holdCount?: number;
  /** Whether somebody asks for the lock, and will take it. */
  readonly wanted?: boolean;
  /** Whether the client must answer the grant with `confirm`. */
  readonly unconfirmed?: boolean;
}

/** Another lock that a holder is waiting for. */
export interface BlockedBy {
  readonly name: string;
  /**
   * True if the holder requested the lock `name` from inside the `withLock` callback of the inspected lock. If false,
   * the request may come from an unrelated task of the same client, and so may not delay the holder.
   */
  readonly isCertain: boolean;
  /** Identifies the waiting request within the holder's session. Servers before 0.4.0 report none of the optional fields. */
  readonly handle?: number;
  /** The mode that the request asks for. Absent for a latch. */
  readonly mode?: HolderInfo['mode'];
  /** How many permits it asks for, if several. */
  readonly permits?: number;
  /** If present, `name` is a latch, and the request waits until it has counted so many keys. */
  readonly latchCount?: number;
  /** Whether the request waits for seven days, as a candidate in an election or with `wait: Infinity`. */
  readonly isStandby?: boolean;
  /** Whether the request will steal the lock after its notice period. */
  readonly isStealing?: boolean;
}

/** A holder of a lock, in `inspect`, `list` and errors. */
export interface HolderInfo {
  readonly session: number;
  readonly handle: number;
  readonly token: number;
  readonly mode: 'exclusive' | 'shared' | 'permit';
  readonly metadata?: Readonly<Record<string, string>>;
  /**
   * The process that holds the lock. `inspect` reports it for all holders, and `list` only for the first holder of
   * each name. Needs cluster level 3.
   */
  readonly identity?: Identity;
  /** Time of the grant in Unix milliseconds, accurate to a few seconds. Only in `inspect` and `list`. */
  readonly since?: number;
  /** Whether the holder's client is disconnected. Only in `inspect`. */
  readonly isDisconnected?: boolean;
  /** How many permits the holder has, if several. */
  readonly permits?: number;
  /** Other locks that the holder is waiting for. Only in `inspect`. */
  readonly waitsFor?: readonly BlockedBy[];
  /**
   * Whether this is a keyed lock, which belongs to a secret key and a lease instead of a session. The `session` field
   * then contains the ID of the keyed lock, and `handle` is 0.
   */
  readonly isKeyed?: boolean;
  /**
   * For a keyed lock (one that belongs to a secret key and a lease), the milliseconds until it expires. The value may
   * be a few seconds too high. Absent if the lock has no expiry. Errors never include this field.
   */
  readonly restMs?: number;
}

export interface ErrorDetail {
  readonly holder?: HolderInfo;
  readonly because?: 'holder' | 'waiter' | 'delay' | 'break' | 'minHold';
  readonly retryAfterMs?: number;
  /** The names in a deadlock, without those that the caller may not see. */
  readonly cycle?: readonly string[];
  readonly limit?: number;
}

/** The messages from server to client. */
export type ServerMessage =
  | readonly ['welcome', Welcome]
  | readonly ['opened', id: number, session: number, ttlMs: number]
  | readonly ['attached', id: number, session: number, epoch: number, ttlMs: number, index?: number]
  /** Answer to `renew`: this leader was confirmed after the renewal with this stamp had arrived. */
  | readonly ['renewed', session: number, stamp: number]
  /** The operation took effect. */
  | readonly ['ok', session: number, seq: number, value: unknown]
  /** Answer to an acquire, and a push when a waiter's turn comes. */
  | readonly ['granted', session: number, handle: number, token: number, detail: GrantDetail | null]
  /** Answer to an acquire that queues; position 1 is next. */
  | readonly ['waiting', session: number, handle: number, position: number]
  /** A waiting request or a grant is over, not by its owner's release. */
  | readonly ['ended', session: number, handle: number, reason: EndReason, forcedBy?: ForcedBy]
  /** Somebody asks the holder to let go, and takes the lock some time later. */
  | readonly ['wanted', session: number, handle: number]
  /** Answer to `ask`, in the order asked. */
  | readonly ['requests', session: number, states: readonly RequestState[]]
  | readonly ['session-ended', session: number, reason: string, forcedBy?: ForcedBy]
  /** Requests of this session that have no answer may be lost: attach with the next epoch and send them again, in order. */
  | readonly ['reattach', session: number]
  /** Who leads has changed; null while unknown. */
  | readonly ['leader', { readonly name: string; readonly client: string | null } | null]
  | readonly ['members', readonly Member[]]
  /** The cluster level has risen. */
  | readonly ['level', number]
  /** `leaseGrace` of the welcome has changed. */
  | readonly ['lease-grace', boolean]
  /** Answer to a request of the connection. */
  | readonly ['result', id: number, value: unknown]
  /**
   * `session` 0: `number` is the id of a request of the connection (0: the connection itself, which is then closed).
   * Else `number` is the seq of an operation (0: the attach of that session that the hello asked for).
   */
  | readonly [
      'error',
      session: number,
      number: number,
      code: ErrorCode,
      message: string,
      outcome: Outcome,
      retryable: boolean,
      detail: ErrorDetail | null,
    ]
  /** This node is stopping: go elsewhere at once. */
  | readonly ['goodbye', reason: string];

export type RequestState =
  | readonly [handle: number, state: 'granted', token: number, detail: GrantDetail | null]
  | readonly [handle: number, state: 'waiting', position: number]
  | readonly [handle: number, state: 'ended', reason: EndReason];

/** A reservation: a period in which a lock is not granted to others, although its holder has released or lost it. */
export interface ReservationInfo {
  /**
   * The cause. `minHold` and `delay` stand for the options `minHold` and `lockDelay`. `break` means that this name was
   * acquired with `acquireAll`, and another of those names was stolen. The former holder has then lost all the names,
   * but may still be working.
   */
  readonly why: 'minHold' | 'delay' | 'break';
  readonly mode: HolderInfo['mode'];
  /** Fencing token of the former holder whose release or loss of the lock started this reservation. */
  readonly token: number;
  /** Milliseconds until the reservation ends. The value may be a few seconds too low. */
  readonly restMs: number;
  /**
   * Whether this reservation replaces a keyed lock (one that belongs to a secret key and a lease) that was held before
   * a disaster recovery.
   */
  readonly isRecovered?: boolean;
  /**
   * Whether the reservation lasts until `unreserve` removes it. This happens after a disaster recovery, if the name
   * was held by a lock without expiry.
   */
  readonly isPermanent?: boolean;
  /**
   * Metadata of the request that left the reservation, if that metadata has a `by` label. `list` never reports this
   * field. Needs cluster level 3.
   */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

/** A completion: the record that the `once` or `cronJob` job with this `key` has run. */
export interface CompletionInfo {
  readonly key: string;
  /** Approximate time at which the job finished, in milliseconds since the Unix epoch. Absent if it is unknown. */
  readonly completedAt?: number;
  /** Milliseconds until the record expires. The value may be a few minutes too high. */
  readonly restMs: number;
}

/** The state of a countdown latch. */
export interface LatchInfo {
  /** Number of distinct keys (the strings passed to `countDown`) that were counted. */
  readonly counted: number;
  /** The last 20 keys that `countDown` counted, newest first. */
  readonly keys: readonly string[];
  /** Milliseconds until the latch resets itself. The value may be a few minutes too high. */
  readonly restMs: number;
}

/** A request that waits for a countdown latch. */
export interface LatchWaiterInfo {
  readonly session: number;
  readonly handle: number;
  /** The number of keys that it waits for. */
  readonly count: number;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly identity?: Identity;
  readonly since?: number;
}

/** The use of a semaphore. Each request has a limit of its own, and the smallest limit among the holders applies. */
export interface SemaphoreInfo {
  /** Permits that are held or reserved. */
  readonly taken: number;
  /** The largest limit among the holders, the reservations and the first waiter. */
  readonly largestLimit: number;
  /** Where the limit in use comes from. Absent if that is none of the first 1,000 holders. */
  readonly limitFrom?: 'holder' | 'waiter' | 'reservation' | 'setLimit';
  /** The session and the handle of that holder or waiter. */
  readonly session?: number;
  readonly handle?: number;
}

/** The state of a lock name: the result of `inspect`, and one row of `list`. */
export interface NameInfo {
  readonly name: string;
  readonly kind: 'lock' | 'semaphore';
  readonly limit: number | null;
  readonly holders: readonly HolderInfo[];
  readonly waiters: readonly {
    readonly session: number;
    readonly handle: number;
    readonly mode: 'exclusive' | 'shared' | 'permit';
    readonly position: number;
    readonly isKeyed?: boolean;
    readonly metadata?: Readonly<Record<string, string>>;
    readonly identity?: Identity;
    readonly since?: number;
    /** Whether it waits for seven days, as a candidate in an election or with `wait: Infinity`. Only in `inspect`. */
    readonly isStandby?: boolean;
    /** Whether it is passed over, because its client is disconnected or its session is ending. Only in `inspect`. */
    readonly isSkipped?: boolean;
    /**
     * The permits that it asks for, and its own limit. `inspect` reports these and the following fields only for the
     * first waiter that is not skipped.
     */
    readonly permits?: number;
    readonly limit?: number;
    /** For an `acquireAll`: the number of its names. */
    readonly nameCount?: number;
    /** For an `acquireAll`: another of its names that is not available. Absent if the caller may not see that name. */
    readonly blockedOn?: string;
  }[];
  /** Total number of holders. `holders` may list only the first ones. */
  readonly holderCount: number;
  /** Total number of waiters. `waiters` may list only the first ones. */
  readonly waiterCount: number;
  /**
   * Periods in which the lock stays unavailable after a holder has released or lost it, because of `minHold` or
   * `lockDelay`. Absent if there are none.
   */
  readonly reservations?: readonly ReservationInfo[];
  readonly reservationCount?: number;
  /**
   * Records of the 20 latest `once` and `cronJob` jobs that have finished under this name, newest first. Absent if
   * there are none. `list` and servers before 0.3.0 never report this field.
   */
  readonly completions?: readonly CompletionInfo[];
  /** Total number of records of finished `once` and `cronJob` jobs under this name. */
  readonly completionCount?: number;
  /**
   * For a `schedule`: the records of its 5 latest failed ticks, newest first, also if they are older than all of
   * `completions`. Absent if `failureCount` is.
   */
  readonly failureRecords?: readonly CompletionInfo[];
  /**
   * For a `schedule`: the number of its failed ticks whose records have not expired. Absent for other names. `list`
   * and servers before 0.4.0 never report this field.
   */
  readonly failureCount?: number;
  /**
   * The countdown latch of this name. Absent if the latch has counted nothing. `list` and servers before 0.3.0 never
   * report this field.
   */
  readonly latch?: LatchInfo;
  /** Up to 20 requests that wait for the latch of this name. `list` and servers before 0.4.0 never report this field. */
  readonly latchWaiters?: readonly LatchWaiterInfo[];
  /** Total number of requests that wait for the latch. Absent if there are none. */
  readonly latchWaiterCount?: number;
  /** For a semaphore: its use, and the source of its limit. `list` and servers before 0.4.0 never report this field. */
  readonly semaphore?: SemaphoreInfo;
  /** Log index of the state shown. */
  readonly index: number;
}

/** `all`: the state as `inspect` returns it. `holder`: only its first holder is listed, and only that one's changes count. */
export type WatchScope = 'all' | 'holder';

/** Value of `watch`. */
export interface WatchResult {
  /** Opaque. Equal states have the same version on all nodes. */
  readonly version: string;
  readonly state: NameInfo;
}

/** The result of `status`: one node's view of itself and of the members. */
export interface NodeStatus {
  readonly name: string;
  readonly pid: number;
  readonly clusterId: string | null;
  readonly role:
    | 'leader'
    | 'follower'
    | 'candidate'
    | 'learner'
    | 'joining'
    | 'damaged'
    | 'disk-full'
    | 'removed'
    | 'quarantined'
    /** An embedded instance that runs no node. */
    | 'client';
  readonly reason: string | null;
  readonly leader: string | null;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly members: readonly Member[];
  readonly sessions: number;
  readonly held: number;
  readonly waiting: number;
  /** The node's version of lockd. Nodes of version 0.1.0 report neither this field nor any other optional field. */
  readonly version?: string | undefined;
  /** The current cluster level: the feature and data format version that all members have agreed on. */
  readonly level?: number | undefined;
  /** The highest cluster level (feature and data format version) that this node supports. */
  readonly latestLevel?: number | undefined;
  /** Whether the node keeps up with a leader, its disk works, and it is not stopping. Absent before 0.3.0, as is `peers`. */
  readonly isReady?: boolean | undefined;
  /** Everything that is wrong with this node. Empty if it is healthy. Absent before 0.4.0. */
  readonly conditions?: readonly Condition[] | undefined;
  /** The caller's entry in the access file. Absent if it has none, and before 0.4.0. */
  readonly credential?: CredentialInfo | undefined;
  /**
   * What each credential of the access file uses. A caller that neither sees all names nor has the right `admin` gets
   * only its own. Absent without an access file, and before 0.4.0.
   */
  readonly usage?: readonly CredentialUsage[] | undefined;
  /** Locks that their holders have lost in the whole cluster, as far as this node has applied them since it started. */
  readonly lostCount?: number | undefined;
  /** Names of the members to which this node has a peer connection. */
  readonly peers?: readonly string[] | undefined;
  /**
   * Risks that do not stop locks, such as a possible split brain, each with its remedy. `conditions` has more.
   * Absent before 0.3.0.
   */
  readonly warnings?: readonly string[] | undefined;
  /**
   * Recent duration of a log write with fsync, or the age of the pending write if that is longer. Null before the
   * first write. Absent before 0.3.0, as are `eventLoopDelayMs`, `freeBytes` and `memberViews`.
   */
  readonly syncMs?: number | null | undefined;
  /** Recent delay of the node's event loop. */
  readonly eventLoopDelayMs?: number | null | undefined;
  /** Free space on the device of the data directory. */
  readonly freeBytes?: number | null | undefined;
  /** The members as this node sees them, including itself. */
  readonly memberViews?: readonly MemberView[] | undefined;
  /**
   * Set if this cluster was recovered as the successor of a lost cluster: a replacement to which the lost cluster's
   * clients switch automatically.
   */
  readonly succession?: Succession | undefined;
  /**
   * True if the node runs inside an application that called `embed()`, in a cluster that adds and removes its members
   * automatically.
   */
  readonly isInstance?: true | undefined;
  /** State of the node's access file, which lists credentials and their rights. Absent if the node has none. */
  readonly accessFile?: AccessFileStatus | undefined;
}

export interface AccessFileStatus {
  /**
   * A hash of the access file, which lists the clients' credentials and their rights. Files with the same credentials
   * and rights have the same hash, whatever their comments and layout.
   */
  readonly hash: string;
  /**
   * Whether the access file (the list of credentials and their rights) is invalid on disk. The node then keeps using
   * the last valid version.
   */
  readonly isStale: boolean;
}

/** A member as one node sees it. */
export interface MemberView {
  readonly name: string;
  /** Whether the node has a peer connection to the member. True for the node itself. */
  readonly isConnected: boolean;
  /** The member's version of lockd when it was last connected. Null if it never was. */
  readonly version: string | null;
  /**
   * Number of committed entries that the member has not stored yet. Null unless the reporting node is the leader and
   * has had a response from the member.
   */
  readonly lag: number | null;
  /**
   * Recent network round trip. Null for the reporting node itself, for a member that is not connected, and for a
   * member that runs a version before 0.3.0.
   */
  readonly roundTripMs: number | null;
  /** The conditions that the member has last sent. Absent for the reporting node, without a connection, and before 0.4.0. */
  readonly conditions?: readonly Condition[] | undefined;
  /** Requests that the member has refused since it started. Absent without a connection, and before 0.4.0. */
  readonly refusedCount?: number | undefined;
}

/**
 * Value of `admin`: what was done, or why nothing was. Any node takes the request, passes it to the leader, and answers
 * within 15 s. Asking twice does no harm: `already` says that nothing was left to do.
 *
 * | `op` | `args` | does |
 * | --- | --- | --- |
 * | `member-list` | | gives `members` (each with `name`, `role`, `isLeader`, `reachable`, `peer`, `client`, `instance`, `progress`, `lag`, and from 0.3.0 on `matchIndex` and `isStalled`), `leader`, `term`, `lastIndex`, `isChanging` |
 * | `member-add` | `name`, `peer`, `client`? | adds a learner, and records its address |
 * | `member-promote` | `name` | gives a learner a vote once it has all but 2,000 entries |
 * | `member-remove` | `name`, `force`? | removes a member |
 * | `transfer-leader` | `name`? | lets `name`, or the voter with the most entries, lead |
 * | `finish-upgrade` | | raises the cluster to the highest level that all members understand |
 * | `make-snapshot` | | makes the node that is asked write a snapshot of its state |
 *
 * Operations that begin with `backup-` are for `lockd backup`.
 *
 * Operations that change something also take `by` and `reason`, texts for the log of the node that is asked. So does an
 * acquire that steals, in its `metadata`.
 */
export type AdminAnswer =
  | { readonly ok: true; readonly [field: string]: unknown }
  | {
      readonly ok: false;
      /**
       * Why nothing was done, as a word for programs: `not-connected`, `not-caught-up` (with `progress`, the share of the
       * log from 0 to 1, and `lag` in entries), `last-voter`, `quorum-at-risk` (the reachable rest is no majority),
       * `unknown-member`, `no-address`, `address-taken`, `not-a-voter`, `nobody-else`, `transfer-failed`,
       * `change-pending`, `not-upgraded`, `no-leader`, `busy`, `stopping`, `invalid`, `unknown-operation`, `unknown`
       * (look again what came of it).
       */
      readonly reason: string;
      /** What is wrong and what to do next, as text for people. */
      readonly message: string;
      readonly [field: string]: unknown;
    };
