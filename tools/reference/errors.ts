// The page of error codes, in the terms of the SDK. packages/client/PROTOCOL.md describes the same codes on the wire.
import { ERROR_CODES } from '../../packages/client/src/protocol/error-codes.ts';
import { anchorOf, type Blocks, code } from './markdown.ts';

/** For each code: its meaning in one sentence, then paragraphs with causes and remedies. */
const DESCRIPTIONS: Record<(typeof ERROR_CODES)[number], readonly string[]> = {
  LOCKD_BUSY: [
    'The lock is not available, and the call did not wait.',
    'Try again later, or pass a `wait`. `error.holder` identifies a holder. `error.because` is `holder`, `waiter` (others are queued), or the kind of reservation that blocks the name: `minHold` (after `minHold` or a forced release), `delay` (after `lockDelay`) or `break` (another name of the same `acquireAll` was stolen). `error.retryAfterMs` is the remaining time of a reservation.',
  ],
  LOCKD_WAIT_TIMEOUT: [
    'A call has waited for longer than its `wait`, or a tick is too old to run.',
    'For a lock, the message and `error.holder` identify a recent holder, and [`lockd why`](../operate/inspecting.md#who-holds-this-lock) shows the current one. The error has a `cause` if the [cluster did not respond](../guides/connecting.md#tell-an-outage-from-a-busy-lock). If its `outcome` is `unknown`, the lock may have been granted at that very moment, and the SDK then releases it.',
    'A schedule reports this code for a tick that no instance could start within `catchUp`, and for an unfinished [batch](../guides/batches.md) that is older than its `keep`. Follow the message in those cases.',
  ],
  LOCKD_LOST: [
    'The lock ended without a release.',
    'Stop the work that the lock protected: it can collide with the next holder unless the resource [checks fencing tokens](../guides/fencing.md). The error is a [`LockLost`](client/errors.md#locklost), whose `reason` gives the cause. If the lock was taken by force, `forcedBy` names the client and its reason. If `acquire` rejects with this code, the grant ended before the client received it: try again.',
  ],
  LOCKD_STALE_TOKEN: [
    'The [database fence](../guides/fencing.md) has seen a larger fencing token for this lock.',
    "There has been a later holder, and nothing was written. Roll back, and acquire the lock again. If every new holder gets this error, the cluster's fencing tokens have fallen: [recover it with `--above`](../operate/recovery.md#fencing-tokens-of-a-new-cluster).",
  ],
  LOCKD_NOT_HELD: [
    'The lock was already released, or has ended.',
    'Acquire it again. If a `signal` has this reason, its [function has thrown](../guides/locks.md#parallel-work-with-promiseall). For a [keyed lock](../guides/keyed-locks.md), the key holds nothing, or its lock has ended: acquire with a new key.',
  ],
  LOCKD_SELF_DEADLOCK: [
    'The caller already holds the name, and would wait for itself.',
    'Share the lock with [`reentrant: lock`](../guides/locks.md#re-entry), or release it first. If the caller does not hold the lock, it has [inherited the async context](../guides/locks.md#inherited-async-context) of the holder.',
  ],
  LOCKD_DEADLOCK: [
    'Several callers have waited for each other for 3 s, and this was the newest of their requests.',
    "Release the caller's locks, then try again. `error.cycle` lists the names involved that the caller may see. To avoid [deadlocks](../guides/locks.md#deadlocks), always take locks in the same order, or all at once with `acquireAll`.",
  ],
  LOCKD_CONFLICT: [
    'The current state of the lock or schedule does not allow the call.',
    [
      '- `upgrade()` fails while the lock has other holders.',
      '- `downgrade()` fails while a re-entry shares the lock.',
      '- An exclusive call with `reentrant` fails if the held lock is shared.',
      '- `pauseSchedule()` fails for a schedule that is already paused.',
      '- `rerunSchedule()` fails if the schedule is paused, or the tick has succeeded or is not recorded. The rerun itself fails at a step of `each` that the failed run did not have.',
      '- A command of the Redis adapter fails on another kind of lock, or on only some names of a lock. The adapter also reports this code if a late command finds that the name has another holder.',
    ].join('\n'),
  ],
  LOCKD_KIND_MISMATCH: [
    'A permit cannot be re-entered as a lock, nor a lock as a permit.',
    'Give the lock and the semaphore different names.',
  ],
  LOCKD_LIMIT: ['A [limit](../reference/limits.md) was reached.', 'The message names the limit.'],
  LOCKD_INVALID: [
    'An argument is invalid, or a function under a lock has returned a generator, an observable or an event stream.',
    'The message describes what is accepted.',
  ],
  LOCKD_SESSION_EXPIRED: [
    'The session has ended, and all its locks are free.',
    'Try again: the client opens a new session automatically.',
  ],
  LOCKD_NO_QUORUM: [
    'The node reaches no quorum, an election is in progress, or no node responded in time.',
    'Try again. [Outages](../guides/connecting.md) describes what an application can do meanwhile, and [Troubleshooting](../operate/troubleshooting.md#nodes) how to find the cause.',
  ],
  LOCKD_OVERLOADED: [
    'The node or the client applies backpressure.',
    'Try again after a delay. Too many requests are in flight or waiting to be sent, the lock table is at its [memory limit](../reference/cluster.md#memory), or the credential has reached its [quota](../reference/access.md#quota). An overloaded node refuses acquires first, and never refuses renewals.',
  ],
  LOCKD_UNAUTHORIZED: [
    'The credential is missing, is not accepted, or lacks a [right](../reference/access.md#rights).',
    'Check the `credentials`, `secret` or `tls` option of `connect`. A web page must come from an [allowed origin](../operate/security.md#browsers). A call that times out because no node accepts the client any more also has this code.',
  ],
  LOCKD_OUTCOME_UNKNOWN: [
    'It is unknown whether the call took effect.',
    'For example, the client was closed before the response arrived. Check with `inspect`.',
  ],
  LOCKD_UNSUPPORTED: [
    'The call or option is not supported here, so it had no effect. The message names the cause.',
    'The Redis adapter supports only [some commands and scripts](../reference/redis.md#commands).',
  ],
  LOCKD_PROTOCOL: [
    'The node belongs to another cluster, uses another protocol version, or one side violated the protocol.',
    'The connection is closed. Check that all `endpoints` are client ports of one cluster, and that `clusterId` is its ID.',
  ],
  LOCKD_CLOSED: ['The application has closed the client.', 'Call `close()` only after the last use of the client.'],
};

export function errorsPage(): Blocks {
  return [
    '# Error codes',
    'Each is a `code` of a [`LockdError`](client/errors.md#lockderror). [`NodeStartError`](lockd.md#nodestarterror) and [`InitError`](lockd.md#initerror) have codes of their own, and the CLI has [exit codes](cli.md#exit-codes).',
    ERROR_CODES.map((name) => `[${code(name)}](${anchorOf(name)})`).join(' · '),
    ...ERROR_CODES.flatMap((name) => [`## ${name}`, ...DESCRIPTIONS[name]]),
  ];
}
