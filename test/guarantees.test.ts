import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

/** Tests by file and name. */
type Evidence = Readonly<Record<string, readonly string[]>>;

/**
 * The tests that would fail if a promise of docs/reference/guarantees.md were false, by the promise's heading there.
 */
const EVIDENCE: Readonly<Record<string, Evidence>> = {
  '1. The lock table is linearizable': {
    'packages/lockd/test/lock-table/apply/modes.test.ts': [
      'an exclusive lock is granted to the first request, and the second waits',
      'raising a semaphore’s limit grants permits to waiters, and lowering it revokes none',
    ],
    'packages/lockd/test/lock-table/model.test.ts': [
      'random command sequences give the same responses, holders, waiters and fencing tokens in the lock table and in a reference model',
      'the lock table matches a reference model when three clients contend for two locks',
    ],
    'packages/lockd/test/node/three-nodes.test.ts': [
      'a read at a follower reflects every write that the leader acknowledged before it',
    ],
    'packages/lockd/test/requests/reads.test.ts': [
      'a follower answers a read only after it has applied the leader’s read index',
    ],
    'jepsen-style-tests/test/acceptance/failover.slow.test.ts': [
      'when the leader is killed five times under load, tokens increase, holders never overlap, and grants resume',
    ],
  },
  '2. Fencing tokens never decrease': {
    'packages/lockd/test/lock-table/apply/modes.test.ts': [
      'a fencing token is the log index of its grant, so it keeps increasing after the lock was removed from the table',
      'overlapping shared grants all carry the fencing token of the first of them',
    ],
    'jepsen-style-tests/test/acceptance/failover.slow.test.ts': [
      'when all nodes are killed at once under load, locks stay held, tokens keep increasing, and waiters are served',
    ],
  },
  "3. A release affects only the caller's own grant": {
    'packages/lockd/test/lock-table/apply/sessions.test.ts': [
      'releasing another session’s lock, an already released lock or a waiting request fails with LOCKD_NOT_HELD',
    ],
    'packages/lockd/test/requests/attachments.test.ts': [
      'a client without a session’s secret nonce cannot release its locks by pipelining the release behind a refused attach',
      'a client without a session’s secret nonce cannot release its locks through a follower that does not know the session yet',
    ],
  },
  '4. Operations take effect at most once': {
    'packages/lockd/test/lock-table/apply/sessions.test.ts': [
      'a resent operation gets the stored response of the original, and is not applied again',
      'if a cancel arrives before its acquire, the acquire is answered as cancelled and takes no lock',
      'a delayed duplicate of an open request does not revive a closed session',
    ],
    'packages/lockd/test/node/three-nodes.test.ts': [
      'a resent operation that was already applied is never reported as not applied, even without a quorum',
    ],
    'packages/client/test/session/window.test.ts': [
      'under random faults, every operation takes effect exactly once and every lock is released',
    ],
    'packages/client/test/locks/loss.test.ts': [
      'a wait timeout has the outcome `not-applied` if the acquire was still queued',
    ],
    'jepsen-style-tests/test/sim/service.test.ts': [
      'a simulated minute of the mixed workload passes all checks, with at least 200 operations',
    ],
  },
  '5. Waiters are served in FIFO order': {
    'packages/lockd/test/lock-table/apply/modes.test.ts': [
      'a disconnected waiter is skipped, and keeps its position in the queue',
      'a shared request that is queued behind an exclusive request waits for it',
    ],
    'packages/lockd/test/with-clients/reservations.test.ts': [
      'a cancelled wait leaves no minHold reservation, even if the cancel races with the grant',
    ],
    'jepsen-style-tests/test/sim/service.test.ts': [
      'a simulated minute of the mixed workload passes all checks, with at least 200 operations',
    ],
  },
  '6. Leases are bounded': {
    'packages/lockd/test/leases/crash-property.slow.test.ts': [
      'no live process loses a lock early, and a provably dead one leaves neither locks nor files',
    ],
    'packages/lockd/test/leases/lease-manager.test.ts': [
      'no session expires sooner than its TTL after an acknowledged renewal was sent',
      'a pending renewal is never acknowledged if its session’s expiry is proposed and takes effect',
      'a session expiry that was proposed in one term and appended in the next has no effect',
    ],
    'packages/lockd/test/leases/lease-driver.test.ts': [
      'a leader that is paused for longer than the session TTL expires no session whose client kept renewing',
      'a leader that is paused for %i ms after every %i ms of running expires only the dead client’s session, and on time',
    ],
    'packages/lockd/test/leases/downtime-property.slow.test.ts': [
      'an embedded single node expires no deadline early or late under random downtime, kills, machine suspends and restarts',
      'an embedded single node expires no deadline early under reboots, clock jumps, a full disk and runs of an older version',
    ],
    'packages/lockd/test/leases/renewals.test.ts': [
      'after a partition, a follower resends only recent session renewals (renewal: %s, age: %i ms, times sent: %i)',
    ],
    'packages/lockd/test/with-clients/steal.test.ts': [
      'if one lock of a partitioned client’s acquireAll() is stolen, its other locks stay unavailable until that client’s session TTL has passed',
    ],
    'jepsen-style-tests/test/sim/service.test.ts': [
      'a simulated minute of the mixed workload passes all checks, with at least 200 operations',
    ],
  },
  '7. The holder is notified first': {
    'packages/client/test/session/lease-renewer.test.ts': [
      'a lease expires on the client before it does on the server, for any delay and any clock drift that chrony allows (case: %s)',
    ],
    'packages/client/test/session/lease.test.ts': [
      'a client counts the session TTL from when the acknowledged renewal was sent, not from when the response arrived',
      'after a process pause beyond the session TTL, a lock shows as lost on first access, before any timer has run',
      'after a long process pause, lock signals abort before a response that arrived meanwhile resolves its promise',
      'after a host suspension, a client detects its expired session before the server can grant its locks to others',
    ],
    'packages/client/test/session/many-losses.test.ts': [
      'when a session with 100,000 locks expires, all lock signals abort before the server can grant the locks again (TTL %i ms, maximum clock drift)',
    ],
    'packages/client/test/locks/loss.test.ts': [
      'every public SDK method aborts the signals of expired locks before it returns',
      'a session expires 50 ms earlier if 1,000 lock signals are in use, to leave time to abort them all',
    ],
    'packages/lockd/test/leases/lease-manager.test.ts': [
      'within the supported clock drift, a client considers its session lost before the leader expires it',
    ],
    'jepsen-style-tests/test/sim/service.test.ts': [
      'a simulated minute of the mixed workload passes all checks, with at least 200 operations',
    ],
  },
  '8. Consistency comes before availability': {
    'packages/lockd/test/testing/test-cluster.test.ts': [
      'a client of a test cluster loses its lock when the quorum is lost, and can acquire again after restartNodes()',
    ],
    'packages/lockd/test/node/three-nodes.test.ts': [
      'without a quorum no lock is granted, and requests fail with LOCKD_NO_QUORUM as not applied',
    ],
    'jepsen-style-tests/test/acceptance/failover.slow.test.ts': [
      'when the leader is killed five times under load, tokens increase, holders never overlap, and grants resume',
    ],
  },
  '9. Acknowledged operations are durable': {
    'jepsen-style-tests/test/acceptance/synced-writes.slow.test.ts': [
      'each of a client’s sequential operations is synced to disk on two of three nodes before it is acknowledged',
    ],
    'jepsen-style-tests/test/acceptance/copies.slow.test.ts': [
      'nodes started from copied data directories never serve, whether the originals keep running, freeze or restart',
    ],
    'jepsen-style-tests/test/acceptance/failover.slow.test.ts': [
      'when all nodes are killed at once under load, locks stay held, tokens keep increasing, and waiters are served',
    ],
    'packages/raft/test/node/driver.test.ts': [
      'nodes that are killed or lose power keep every committed entry, and converge',
    ],
    'packages/raft/test/log/damage/leveldb-files.slow.test.ts': [
      'a data directory with one flipped bit either opens with all its data or is refused',
    ],
    'packages/raft/test/log/damage/power-failure.test.ts': [
      'after a power failure, a data directory opens intact if the unsynced tail of LevelDB’s write-ahead file is damaged (it %s)',
    ],
    'packages/raft/test/log/faults.test.ts': [
      'after a power failure, the log store has every acknowledged write, and all or none of the interrupted one',
      'a log database that lost its last writes is refused, whether or not it reports corruption',
    ],
  },
};

function missingTests(evidence: Evidence): readonly string[] {
  return Object.entries(evidence).flatMap(([file, names]) => {
    const path = join(ROOT, file);
    const code = existsSync(path) ? readFileSync(path, 'utf8') : '';
    return names.filter((name) => !code.includes(`'${name}'`));
  });
}

describe('docs/reference/guarantees.md', () => {
  test('docs/reference/guarantees.md has nine guarantees, and each has a list of tests', () => {
    const page = readFileSync(join(ROOT, 'docs/reference/guarantees.md'), 'utf8');
    const promises = [...page.matchAll(/^## (\d\..*)$/gm)].map(([, promise]) => promise);
    expect(promises).toHaveLength(9);
    expect(Object.keys(EVIDENCE)).toEqual(promises);
  });

  test.each(Object.entries(EVIDENCE))('the tests listed for the guarantee "%s" exist', (_promise, evidence) => {
    expect(Object.keys(evidence).length).toBeGreaterThan(0);
    expect(missingTests(evidence)).toEqual([]);
  });

  test('the check that links guarantees to tests detects a listed test that does not exist', () => {
    expect(
      missingTests({ 'test/lint.test.ts': ['nobody wrote this'], 'test/gone.test.ts': ['nor this'] }),
    ).toHaveLength(2);
  });
});
