import { withGrace } from '@lockd/client/protocol';
import { nodeId } from '@lockd/raft';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { DeadlineQueue } from '../../src/leases/deadline-queue.ts';
import { DEFAULT_LEASE_OPTIONS, LeaseManager } from '../../src/leases/lease-manager.ts';
import { type Command, OP, type Options } from '../../src/lock-table/commands/definitions.ts';
import { MINUTE_MS } from '../../src/lock-table/state/completions.ts';
import { STEP_MS } from '../../src/lock-table/state/steps.ts';
import { KEPT_MS, LeaseFixture, type LeaseNode, TTL_MS } from './lease-fixture.ts';

// The property tests run thousands of cases, possibly on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

/** Returns a leader of term 1 with one open session. */
function led() {
  const fixture = new LeaseFixture();
  const leader = fixture.node();
  leader.lead(1);
  const session = fixture.open(1);
  leader.catchUp();
  return { fixture, leader, session };
}

/** The default options of an acquire. */
const PLAIN: Options = [0, 0, 0, 0, 0, [], [], [], 0, ''];

const endOf = (session: number, term: number, attachment = session) => [OP.endSession, session, term, attachment];

describe('session deadlines', () => {
  test('the leader proposes the expiry of a session once, when its TTL and the grace period have passed', () => {
    const { leader, session } = led();
    expect(leader.leases.nextDeadlineMs()).toBe(leader.nowMs + KEPT_MS);
    leader.pass(KEPT_MS - 1);
    expect(leader.due()).toEqual([]);
    leader.pass(1);
    expect(leader.due()).toEqual([endOf(session, 1)]);
    leader.pass(KEPT_MS);
    expect(leader.due()).toEqual([]);
  });

  test('a renewal extends a session from when it reaches the leader, not from when it is acknowledged', () => {
    const { leader, session } = led();
    leader.pass(10_000);
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    leader.pass(KEPT_MS - 1);
    expect(leader.due()).toEqual([]);
    leader.pass(1);
    expect(leader.due()).toEqual([endOf(session, 1)]);
  });

  test('attaching a session to a new connection restarts its TTL, like a renewal', () => {
    const { fixture, leader, session } = led();
    leader.pass(10_000);
    const attachment = fixture.commit(1, [OP.attach, session, 'n', 2]);
    leader.catchUp();
    leader.pass(KEPT_MS - 1);
    expect(leader.due()).toEqual([]);
    leader.pass(1);
    expect(leader.due()).toEqual([endOf(session, 1, attachment)]);
  });

  test('a connection-bound session cannot be renewed after its connection has closed', () => {
    const { fixture, leader } = led();
    const bound = fixture.open(1, 'bound', 1);
    fixture.commit(1, [OP.detach, bound, 1]);
    leader.catchUp();
    expect(leader.leases.renewalArrived(bound, 1, leader.nowMs)).toBe(false);
  });
});

describe('acknowledging a renewal', () => {
  test('the leader acknowledges a session renewal only after a heartbeat round that started after the renewal arrived', () => {
    const { fixture, leader, session } = led();
    const early = fixture.nextRound();
    leader.leases.roundFor(early);
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    expect(leader.leases.confirmed(early)).toEqual([]);
    const later = fixture.nextRound();
    expect(leader.leases.wantsRound).toBe(true);
    leader.leases.roundFor(later);
    expect(leader.leases.wantsRound).toBe(false);
    expect(leader.leases.confirmed(later)).toMatchObject([{ session, stamp: 1 }]);
    expect(leader.leases.confirmed(later)).toEqual([]);
  });

  test('a confirmed heartbeat round also acknowledges the session renewals that waited for an earlier round', () => {
    const { fixture, leader, session } = led();
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    leader.leases.roundFor(fixture.nextRound());
    leader.leases.renewalArrived(session, 2, leader.nowMs, nodeId('n2'));
    const second = fixture.nextRound();
    leader.leases.roundFor(second);
    expect(leader.leases.confirmed(second)).toEqual([
      { session, stamp: 1, origin: undefined },
      { session, stamp: 2, origin: 'n2' },
    ]);
  });

  test('a renewal is not acknowledged if its session is closed before the leader’s heartbeat round completes', () => {
    const { fixture, leader, session } = led();
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    const round = fixture.nextRound();
    leader.leases.roundFor(round);
    fixture.commit(1, [OP.close, session, 1, 1, 0]);
    leader.catchUp();
    expect(leader.leases.confirmed(round)).toEqual([]);
  });
});

describe('races between renewal, expiry and leader change', () => {
  test('a new leader acknowledges no renewal until it has applied its first entry, which may commit an earlier expiry', () => {
    const { fixture, leader: old, session } = led();
    const next = fixture.node();
    next.catchUp();
    old.pass(KEPT_MS);
    const [end] = old.due();
    // The old leader crashes. The next leader has the entry in its log and has won term 2, but has not applied it.
    fixture.commit(1, end!);
    expect(next.renew(session, 1)).toEqual([]);
    next.lead(2);
    expect(next.table.isAlive(session)).toBe(false);
    expect(next.renew(session, 2)).toEqual([]);
  });

  test('a pending renewal is never acknowledged if its session’s expiry is proposed and takes effect (guarantee 6)', () => {
    const { fixture, leader, session } = led();
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    const round = fixture.nextRound();
    leader.leases.roundFor(round);
    leader.pass(KEPT_MS);
    const [end] = leader.due();
    expect(end).toEqual(endOf(session, 1));
    expect(leader.leases.confirmed(round)).toEqual([]);
    fixture.commit(1, end!);
    leader.catchUp();
    expect(leader.leases.takeAcks()).toEqual([]);
    expect(leader.renew(session, 2)).toEqual([]);
  });

  test('a renewal that arrives after its session’s expiry was proposed is acknowledged once the lock table rejects that expiry', () => {
    const { fixture, leader, session } = led();
    leader.pass(KEPT_MS);
    // An attach precedes the expiry in the log, and is not applied yet.
    const attachment = fixture.commit(1, [OP.attach, session, 'n', 2]);
    const [end] = leader.due();
    expect(leader.renew(session, 1)).toEqual([]);
    fixture.commit(1, end!);
    leader.catchUp();
    expect(leader.table.attachmentOf(session)).toBe(attachment);
    expect(leader.leases.takeAcks()).toMatchObject([{ session, stamp: 1 }]);
    leader.pass(KEPT_MS - 1);
    expect(leader.due()).toEqual([]);
    leader.pass(1);
    expect(leader.due()).toEqual([endOf(session, 1, attachment)]);
  });

  test.each([
    ['a retried open request', (session: number): Command => [OP.open, 'n', TTL_MS, session - 1, 0, []]],
    ['a client operation', (session: number): Command => [OP.acquire, session, 1, 1, 0, 'a', 0]],
  ])(
    'a disconnected session does not expire, and its TTL restarts, if a new command of that session (%s) reaches the log before the expiry',
    (_what, sign) => {
      const { fixture, leader, session } = led();
      fixture.commit(1, [OP.detach, session, 1]);
      leader.catchUp();
      leader.pass(KEPT_MS);
      // This entry precedes the expiry in the log, and is not applied yet.
      const attachment = fixture.commit(1, sign(session));
      const [end] = leader.due();
      expect(end).toEqual(endOf(session, 1));
      fixture.commit(1, end!);
      leader.catchUp();
      expect(leader.table.isAlive(session)).toBe(true);
      expect(leader.renew(session, 1)).toEqual([1]);
      leader.pass(KEPT_MS);
      expect(leader.due()).toEqual([endOf(session, 1, attachment)]);
    },
  );

  test('if Raft refuses a session expiry, a renewal that arrived meanwhile is acknowledged and restarts the TTL', () => {
    const { leader, session } = led();
    leader.pass(KEPT_MS);
    const [proposal] = leader.proposals();
    leader.pass(100);
    expect(leader.renew(session, 1)).toEqual([]);
    leader.leases.withdraw(proposal!);
    expect(leader.leases.takeAcks()).toMatchObject([{ stamp: 1 }]);
    leader.pass(KEPT_MS - 1);
    expect(leader.due()).toEqual([]);
    leader.pass(1);
    expect(leader.due()).toEqual([endOf(session, 1)]);
  });

  test('the leader proposes a lease expiry and deferred session cleanup again after Raft has refused them', () => {
    const { fixture, leader, session } = led();
    fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'x', 0, 5000, PLAIN]);
    for (let seq = 2; seq <= 1100; seq++) fixture.commit(1, [OP.acquire, session, 1, seq, seq - 1, `n${seq}`, 0]);
    fixture.commit(1, [OP.close, session, 1, 1101, 1100]);
    const other = fixture.open(1, 'other');
    fixture.commit(1, [OP.acquire, other, 1, 1, 0, 'y', 0, 5000, PLAIN]);
    leader.catchUp();
    leader.pass(withGrace(5000));
    const ends = [[OP.continueWork], [OP.endGrant, other, 1, 1, 0]];
    const proposals = leader.proposals().filter(({ command }) => command[0] !== OP.countStep);
    expect(proposals.map(({ command }) => command)).toEqual(ends);
    expect(leader.due()).toEqual([]);
    for (const proposal of proposals) leader.leases.withdraw(proposal);
    expect(leader.due()).toEqual(ends);
  });

  test('a session expiry that was proposed in one term and appended in the next has no effect (guarantee 6)', () => {
    const { fixture, leader, session } = led();
    leader.pass(KEPT_MS);
    const [end] = leader.due();
    const next = fixture.node();
    next.lead(2);
    fixture.commit(2, end!);
    next.catchUp();
    expect(next.table.isAlive(session)).toBe(true);
    expect(next.renew(session, 1)).toEqual([1]);
  });

  test('a deposed leader proposes no expiry, acknowledges no renewal, and discards its heartbeat rounds', () => {
    const { fixture, leader, session } = led();
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    const round = fixture.nextRound();
    leader.leases.roundFor(round);
    leader.leases.lostLeadership();
    leader.pass(10 * KEPT_MS);
    expect(leader.due()).toEqual([]);
    expect(leader.leases.confirmed(round)).toEqual([]);
    expect(leader.leases.takeAcks()).toEqual([]);
    expect(leader.renew(session, 2)).toEqual([]);
    expect(leader.leases.nextDeadlineMs()).toBeUndefined();
  });

  test('a re-elected leader restarts session deadlines, and ignores heartbeat rounds of its earlier term', () => {
    const { fixture, leader, session } = led();
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    const round = fixture.nextRound();
    leader.leases.roundFor(round);
    leader.leases.lostLeadership();
    leader.pass(10 * KEPT_MS);
    leader.lead(3);
    expect(leader.leases.confirmed(round)).toEqual([]);
    leader.pass(KEPT_MS - 1);
    expect(leader.due()).toEqual([]);
    leader.pass(1);
    expect(leader.due()).toEqual([endOf(session, 3)]);
  });

  test('a re-elected leader restarts lease deadlines at their full length', () => {
    const { fixture, leader, session } = led();
    fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'x', 0, 5000, PLAIN]);
    leader.catchUp();
    leader.pass(1000);
    leader.leases.lostLeadership();
    leader.lead(3);
    leader.pass(withGrace(5000) - 1);
    expect(leader.due()).toEqual([[OP.countStep]]);
    leader.pass(1);
    expect(leader.due()).toEqual([[OP.endGrant, session, 1, 3, 0]]);
  });

  test('a leadership transfer suspends session expiries and renewal acknowledgements, which need a new heartbeat round if it is aborted', () => {
    const { fixture, leader, session } = led();
    leader.leases.renewalArrived(session, 1, leader.nowMs);
    const round = fixture.nextRound();
    leader.leases.roundFor(round);
    leader.leases.setTransferring(true);
    leader.pass(1);
    expect(leader.leases.confirmed(round)).toEqual([]);
    leader.pass(KEPT_MS);
    expect(leader.due()).toEqual([]);
    leader.leases.setTransferring(false);
    expect(leader.leases.confirmed(round)).toEqual([]);
    expect(leader.leases.wantsRound).toBe(true);
    const again = fixture.nextRound();
    leader.leases.roundFor(again);
    expect(leader.leases.confirmed(again)).toMatchObject([{ stamp: 1 }]);
  });
});

/** The fastest and the slowest clock rate under chrony's default maximum slew. */
const FAST = 13 / 12;
const SLOW = 11 / 12;

describe('clock rates', () => {
  /**
   * Returns the true times at which the client's lease ends and the leader expires the session, at the given clock
   * rates.
   */
  function race(leaderRate: number, clientRate: number): { lostAt: number; endedAt: number } {
    const { leader, session } = led();
    const start = leader.nowMs;
    // Worst case: the renewal sent at time 0 arrives instantly, and the client gets no later acknowledgement.
    expect(leader.renew(session, 1)).toEqual([1]);
    for (let trueMs = 1; ; trueMs++) {
      leader.nowMs = start + Math.floor(trueMs * leaderRate);
      // Clients of all versions use this formula: see packages/client/PROTOCOL.md.
      if (leader.due().length > 0) return { lostAt: (TTL_MS * 0.98 - 100) / clientRate, endedAt: trueMs };
    }
  }

  test('within the supported clock drift, a client considers its session lost before the leader expires it (guarantee 7)', () => {
    for (const [leaderRate, clientRate] of [
      [1, 1],
      [FAST, 1],
      [1, SLOW],
      [FAST, SLOW],
    ] as const) {
      const { lostAt, endedAt } = race(leaderRate, clientRate);
      expect(lostAt + 100).toBeLessThan(endedAt);
    }
  });

  test('beyond the supported clock drift, the leader can expire a session while the client still relies on it', () => {
    const { lostAt, endedAt } = race(1.1, 0.9);
    expect(lostAt).toBeGreaterThan(endedAt);
  });
});

describe('deadlines of grants and names', () => {
  function holding() {
    const context = led();
    const { fixture, leader, session } = context;
    const options = [0, 0, 900, 300, 200, [], [], [], 0, ''] as const;
    fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'x', 0, 500, options]);
    const waiter = fixture.open(1, 'waiter');
    fixture.commit(1, [OP.acquire, waiter, 1, 1, 0, 'x', 400]);
    leader.catchUp();
    return { ...context, waiter };
  }

  function run(fixture: LeaseFixture, node: LeaseNode, term: number, ms: number): string[] {
    const log: string[] = [];
    for (let passed = 0; passed < ms; passed += 50) {
      node.pass(50);
      for (const command of node.due()) {
        log.push(`${passed + 50}:${command[0]}`);
        fixture.commit(term, command);
      }
      node.catchUp();
    }
    return log;
  }

  test('the leader expires minHold, a wait, a lease and lockDelay each when it is due', () => {
    const { fixture, leader } = holding();
    expect(run(fixture, leader, 1, 1000)).toEqual([
      `300:${OP.endReserve}`,
      `400:${OP.endWait}`,
      // The lease is due at 584 ms, and the test polls every 50 ms.
      `600:${OP.endGrant}`,
      `800:${OP.endReserve}`,
    ]);
    expect(leader.table.counters()).toMatchObject({ names: 0, held: 0, waiting: 0 });
  });

  test('at cluster feature level 1, a new leader restarts minHold, waits and leases at their full length', () => {
    const { fixture, leader } = holding();
    run(fixture, leader, 1, 250);
    const next = fixture.node();
    next.lead(2);
    expect(run(fixture, next, 2, 1000)).toEqual([
      `300:${OP.endReserve}`,
      `400:${OP.endWait}`,
      // The lease is due at 584 ms, and the test polls every 50 ms.
      `600:${OP.endGrant}`,
      `800:${OP.endReserve}`,
    ]);
  });

  test('a new leader restores the deadlines of locks that were extended, completed, released or expired earlier', () => {
    const { fixture, leader, session } = led();
    let seq = 0;
    const options = (maxHoldMs: number, minHoldMs: number, lockDelayMs: number, reenter: number[]) =>
      [0, 0, maxHoldMs, minHoldMs, lockDelayMs, [], reenter, [], 0, ''] as const;
    const acquire = (name: string, leaseMs: number, ...rest: Parameters<typeof options>): number => {
      fixture.commit(1, [OP.acquire, session, 1, ++seq, 0, name, 0, leaseMs, options(...rest)]);
      return seq;
    };
    const release = (handle: number) => fixture.commit(1, [OP.release, session, 1, ++seq, 0, handle]);
    acquire('held for at most 900 ms', 0, 900, 0, 0, []);
    const extended = acquire('extended to 800 ms', 500, 0, 0, 0, []);
    fixture.commit(1, [OP.extend, session, 1, ++seq, 0, extended, 800]);
    const job = acquire('done, remembered for 700 ms', 0, 0, 0, 0, []);
    fixture.commit(1, [OP.complete, session, 1, ++seq, 0, job, 'key', 700]);
    acquire('ended, rests for 600 ms', 100, 0, 0, 600, []);
    const root = acquire('kept by a re-entry for 400 ms', 400, 0, 0, 0, []);
    acquire('kept by a re-entry for 400 ms', 0, 0, 0, 0, [root]);
    release(root);
    release(acquire('released, reserved for 300 ms', 0, 0, 300, 0, []));
    leader.catchUp();
    expect(run(fixture, leader, 1, 250)).toEqual([`150:${OP.endGrant}`]);
    const next = fixture.node();
    next.lead(2);
    // Leases and maxHold get a grace of one sixth. Deadlines are polled every 50 ms.
    expect(run(fixture, next, 2, 1100)).toEqual([
      `300:${OP.endReserve}`,
      `500:${OP.endGrant}`,
      `600:${OP.endReserve}`,
      `700:${OP.endOnce}`,
      `950:${OP.endGrant}`,
      `1050:${OP.endMaxHold}`,
    ]);
  });

  test('a completed once() job’s key expires on time although each leader’s term is shorter than its `keep`', () => {
    const { fixture, leader, session } = led();
    fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'job', 0]);
    fixture.commit(1, [OP.complete, session, 1, 2, 0, 1, 'key', 10 * MINUTE_MS]);
    leader.catchUp();
    let node = leader;
    let term = 1;
    for (; term < 10; term++) {
      run(fixture, node, term, 3.5 * MINUTE_MS);
      if (!node.table.hasCompletions) break;
      node = fixture.node();
      node.lead(term + 1);
    }
    // The record expires in the fourth term, between 10.5 and 14 minutes.
    expect(term).toBe(4);
  });

  test('from cluster feature level 2 on, a minHold reservation keeps its age across leader changes, to within a few seconds', () => {
    const fixture = new LeaseFixture(2);
    const minHoldMs = 100 * STEP_MS;
    let node = fixture.node();
    node.lead(1);
    const session = fixture.open(1);
    fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'job', 0, 0, [0, 0, 0, minHoldMs, 0, [], [], [], 0, '']]);
    fixture.commit(1, [OP.release, session, 1, 2, 1, 1]);
    node.catchUp();
    const reignMs = 30 * STEP_MS;
    let term = 1;
    let ended: string | undefined;
    for (; ended === undefined; term++) {
      ended = run(fixture, node, term, reignMs).find((line) => line.endsWith(`:${OP.endReserve}`));
      if (ended !== undefined) break;
      node = fixture.node();
      node.lead(term + 1);
    }
    const passedMs = (term - 1) * reignMs + Number.parseInt(ended, 10);
    expect(passedMs).toBeGreaterThanOrEqual(minHoldMs);
    expect(passedMs).toBeLessThanOrEqual(minHoldMs + 5 * STEP_MS);
    // No deadline remains, so the leader proposes no more `countStep` entries.
    expect(run(fixture, node, term, reignMs)).toEqual([]);
  });

  test('extending a lock restarts its lease, and the leader does not propose the old expiry', () => {
    const { fixture, leader, session } = holding();
    run(fixture, leader, 1, 450);
    fixture.commit(1, [OP.extend, session, 1, 2, 0, 1, 600]);
    leader.catchUp();
    // The maxHold of 900 ms, plus the grace, expires first.
    expect(run(fixture, leader, 1, 600)).toEqual([`600:${OP.endMaxHold}`]);
  });

  test('the leader, or its successor, keeps proposing cleanup entries until all 2,500 locks of a closed session are freed', () => {
    const { fixture, leader, session } = led();
    for (let seq = 1; seq <= 2500; seq++) fixture.commit(1, [OP.acquire, session, 1, seq, seq - 1, `n${seq}`, 0]);
    leader.catchUp();
    fixture.commit(1, [OP.close, session, 1, 2501, 2500]);
    leader.catchUp();
    expect(leader.leases.nextDeadlineMs()).toBe(0);
    expect(leader.due()).toEqual([[OP.continueWork]]);
    expect(leader.due()).toEqual([]);
    fixture.commit(1, [OP.continueWork]);
    leader.catchUp();
    // A new leader finds the unfinished cleanup in the lock table.
    const next = fixture.node();
    next.lead(2);
    expect(next.due()).toEqual([[OP.continueWork]]);
    fixture.commit(2, [OP.continueWork]);
    next.catchUp();
    expect(next.due()).toEqual([]);
    expect(next.table.counters()).toMatchObject({ held: 0, sessions: 0 });
  });
});

describe('large numbers of deadlines', () => {
  test('the leader expires all unrenewed sessions out of 24,000, in batches of at most 1,000', {
    tags: 'thorough',
  }, () => {
    const fixture = new LeaseFixture();
    const leader = fixture.node(1000);
    leader.lead(1);
    for (let i = 0; i < 24_000; i++) fixture.open(1, `n${i}`);
    leader.catchUp();
    leader.pass(10_000);
    for (let session = 2; session < 12_000; session++) leader.leases.renewalArrived(session, 1, leader.nowMs);
    leader.pass(KEPT_MS - 10_000);
    let ended = 0;
    while ((leader.leases.nextDeadlineMs() as number) <= leader.nowMs) {
      const commands = leader.due();
      expect(commands.length).toBeLessThanOrEqual(1000);
      ended += commands.length;
    }
    expect(ended).toBe(24_000 - 11_998);
  });

  test('a new leader starts and checks the deadlines of 20,000 sessions in bounded batches', () => {
    const fixture = new LeaseFixture();
    for (let i = 0; i < 20_000; i++) fixture.open(1, `n${i}`);
    const leader = fixture.node();
    leader.lead(2);
    expect(leader.leases.pendingDeadlines).toBe(5000);
    // A new leader starts session deadlines in batches. A renewal starts its session's deadline ahead of those batches.
    expect(leader.renew(20_000, 1)).toEqual([1]);
    for (let pieces = 1; pieces <= 4; pieces++) {
      expect(leader.leases.nextDeadlineMs()).toBe(0);
      expect(leader.due()).toEqual([]);
    }
    expect(leader.leases.pendingDeadlines).toBe(20_000);
    expect(leader.leases.nextDeadlineMs()).toBe(leader.nowMs + KEPT_MS);
    leader.pass(10_000);
    for (let session = 1; session < 20_000; session++) leader.renew(session, 2);
    leader.pass(KEPT_MS - 10_000);
    const looks = vi.spyOn(DeadlineQueue.prototype, 'takeFirst');
    const ends = [1, 2, 3, 4].flatMap(() => {
      const commands = leader.due();
      expect(looks.mock.calls.length).toBeLessThanOrEqual(5000);
      looks.mockClear();
      return commands;
    });
    looks.mockRestore();
    expect(ends).toEqual([endOf(20_000, 2)]);
  });

  test('a new leader starts the deadlines of 20,000 waits, leases and stored once() keys in bounded batches', () => {
    const { fixture, leader, session } = led();
    const lease = [0, 0, 0, 0, 0, [], [], [], 0, ''] as const;
    let seq = 0;
    const commit = (...command: [number, ...unknown[]]): void => {
      fixture.commit(1, [command[0], session, 1, ++seq, seq - 1, ...command.slice(1)] as unknown as Command);
    };
    commit(OP.acquire, 'x', 0);
    for (let i = 0; i < 5000; i++) commit(OP.acquire, 'x', 1000);
    for (let i = 0; i < 5000; i++) commit(OP.acquire, `n${i}`, 0, 1000, lease);
    for (let i = 0; i < 10_000; i++) commit(OP.complete, 1, `key ${i}`, 1000);
    leader.catchUp();
    const next = fixture.node();
    next.lead(2);
    expect(next.leases.pendingDeadlines).toBeLessThanOrEqual(5001);
    expect(next.leases.nextDeadlineMs()).toBe(0);
    while (next.leases.nextDeadlineMs() === 0) expect(next.due()).toEqual([]);
    expect(next.leases.pendingDeadlines).toBe(20_001);
  });

  test('a renewal that arrives while the leader’s renewal queue is full extends its session, but is not acknowledged', () => {
    const { leader, session } = led();
    const leases = new LeaseManager({ ...DEFAULT_LEASE_OPTIONS, maxWaitingRenewals: 2 });
    leases.becameReady(1, 0, leader.table);
    expect([1, 2, 3].map((stamp) => leases.renewalArrived(session, stamp, stamp * 1000))).toEqual([true, true, false]);
    leases.roundFor(1);
    expect(leases.confirmed(1).map((ack) => ack.stamp)).toEqual([1, 2]);
    expect(leases.due(3000 + KEPT_MS - 1)).toEqual([]);
    expect(leases.renewalArrived(session, 4, 3000)).toBe(true);
  });

  test('extending a lease 20,000 times does not accumulate stale deadlines in the leader’s memory', () => {
    const { fixture, leader, session } = led();
    fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'x', 0, 600_000, [0, 0, 0, 0, 0, [], [], [], 0, '']]);
    for (let seq = 2; seq < 20_000; seq++) fixture.commit(1, [OP.extend, session, 1, seq, seq - 1, 1, 600_000]);
    leader.catchUp();
    leader.leases.nextDeadlineMs();
    expect(leader.leases.pendingDeadlines).toBeLessThan(5000);
  });

  test.each([
    ['sessions', (fixture: LeaseFixture, place: number) => void fixture.open(1, `n${place}`)],
    [
      'once() records',
      (fixture: LeaseFixture, place: number) =>
        void fixture.commit(1, [OP.complete, 1, 1, place + 1, place, 1, `k${place}`, 600_000]),
    ],
  ])(
    'the leader frees the timers of cancelled waits from memory although 20,000 other timers (for %s) are running',
    { tags: 'thorough' },
    (_what, add) => {
      const fixture = new LeaseFixture();
      const session = fixture.open(1);
      fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'x', 0]);
      for (let place = 1; place < 20_000; place++) add(fixture, place);
      const leader = fixture.node();
      leader.lead(1);
      while (leader.leases.nextDeadlineMs() === 0) leader.due();
      const other = fixture.open(1, 'other');
      leader.catchUp();
      for (let seq = 1; seq < 10_000; seq += 2) {
        fixture.commit(1, [OP.acquire, other, 1, seq, seq - 1, 'x', 600_000]);
        fixture.commit(1, [OP.cancel, other, 1, seq + 1, seq - 1, seq]);
        leader.catchUp();
        leader.leases.nextDeadlineMs();
      }
      expect(leader.leases.pendingDeadlines).toBeLessThan(20_001 + 2000);
    },
  );

  test('cancelled waits do not accumulate stale deadlines in the leader’s memory', () => {
    const { fixture, leader, session } = led();
    fixture.commit(1, [OP.acquire, session, 1, 1, 0, 'x', 0]);
    const other = fixture.open(1, 'other');
    for (let seq = 1; seq < 40_000; seq += 2) {
      fixture.commit(1, [OP.acquire, other, 1, seq, seq - 1, 'x', 600_000]);
      fixture.commit(1, [OP.cancel, other, 1, seq + 1, seq - 1, seq]);
      if (seq % 1001 === 0) {
        leader.catchUp();
        leader.leases.nextDeadlineMs();
      }
    }
    leader.catchUp();
    leader.leases.nextDeadlineMs();
    expect(leader.leases.pendingDeadlines).toBeLessThan(5000);
  });
});

describe('bounded leases, over random executions', () => {
  /** One random event. The leader's clock advances by `ms` before it. */
  const happening = fc.record({
    what: fc.constantFrom(
      'renew',
      'renew',
      'renew',
      'confirm',
      'due',
      'attach',
      'apply',
      'elect',
      'stall',
      'refuse',
      'transfer',
    ),
    session: fc.nat(2),
    ms: fc.oneof(fc.constant(0), fc.nat(3000), fc.nat(20_000)),
  });

  test('no session expires sooner than its TTL after an acknowledged renewal was sent (guarantee 6)', async () => {
    await fc.assert(
      fc.property(fc.array(happening, { maxLength: 120, size: 'max' }), (happenings) => {
        const fixture = new LeaseFixture();
        let leader = fixture.node();
        let term = 1;
        leader.lead(1);
        const sessions = [fixture.open(1, 'a'), fixture.open(1, 'b'), fixture.open(1, 'c')];
        leader.catchUp();
        const epochs = sessions.map(() => 1);
        // The latest acknowledged renewal of each session. A renewal's stamp is the time at which it was sent.
        const acknowledged = new Map<number, number>();
        let round = 0;
        // Entries after this index are in the log but uncommitted, so a heartbeat round does not wait for them.
        let committed = fixture.log.length;
        let readIndex = committed;
        let isTransferring = false;
        let nowMs = leader.nowMs;
        const check = (): void => {
          for (const session of sessions) {
            if (leader.table.isAlive(session)) continue;
            const stamp = acknowledged.get(session);
            if (stamp !== undefined && nowMs < stamp + TTL_MS)
              throw new Error(`session ${session} ended ${nowMs - stamp} ms after a renewal that was acknowledged`);
          }
        };
        const take = (acks: readonly { session: number; stamp: number }[]): void => {
          for (const { session, stamp } of acks)
            acknowledged.set(session, Math.max(stamp, acknowledged.get(session) ?? 0));
          for (const { session } of acks) expect(leader.table.isAlive(session)).toBe(true);
        };
        for (const { what, session, ms } of happenings) {
          nowMs += ms;
          leader.nowMs = nowMs;
          const id = sessions[session] as number;
          switch (what) {
            case 'renew':
              if (leader.leases.renewalArrived(id, nowMs, nowMs) && leader.leases.wantsRound) {
                leader.leases.roundFor((round = fixture.nextRound()));
                readIndex = committed;
              }
              break;
            case 'confirm':
              // A confirmed heartbeat round implies that the log is applied up to the commit index at its start.
              leader.catchUp(readIndex);
              take(leader.leases.confirmed(round));
              break;
            case 'due':
              for (const command of leader.due()) fixture.commit(term, command);
              break;
            case 'refuse':
              for (const proposal of leader.proposals()) leader.leases.withdraw(proposal);
              break;
            case 'attach':
              fixture.commit(term, [OP.attach, id, 'abc'[session] as string, ++(epochs[session] as number)]);
              break;
            case 'apply':
              committed = fixture.log.length;
              leader.catchUp();
              take(leader.leases.takeAcks());
              check();
              break;
            case 'elect': {
              leader.leases.lostLeadership();
              const next = fixture.node();
              next.nowMs = nowMs;
              leader = next;
              isTransferring = false;
              leader.lead(++term);
              committed = fixture.log.length;
              check();
              break;
            }
            case 'stall':
              nowMs += 5000;
              leader.nowMs = nowMs;
              break;
            default:
              isTransferring = !isTransferring;
              leader.leases.setTransferring(isTransferring);
          }
        }
      }),
      { numRuns: 200 },
    );
  });
});
