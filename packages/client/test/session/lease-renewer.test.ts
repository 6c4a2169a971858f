import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LeaderRouting } from '../../src/connection/leader-routing.ts';
import { usableMs, withGrace } from '../../src/protocol/index.ts';
import { LeaseRenewer } from '../../src/session/lease-renewer.ts';
import { DeadlineHeap } from '../../src/time/deadline-heap.ts';
import { elapsedMs, MIN_LEASE_MS } from '../../src/time/lease-clock.ts';

const at = (ms: number, wallMs = ms): { monotonicMs: number; wallMs: number } => ({ monotonicMs: ms, wallMs });

describe('counting a lease', () => {
  test('the client measures a lease by the monotonic clock or the wall clock, whichever has advanced more', () => {
    expect(elapsedMs(at(0), at(10, 500))).toBe(500);
    expect(elapsedMs(at(0), at(10, -500))).toBe(10);
  });

  test('a lease expires on the client before it does on the server, for any delay and any clock drift that chrony allows (guarantee 7)', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: MIN_LEASE_MS, max: 604_800_000 }),
        // Clock drift of client and leader, in ppm. chrony slews by up to a twelfth.
        fc.integer({ min: -83_333, max: 83_333 }),
        fc.integer({ min: -83_333, max: 83_333 }),
        fc.nat(10_000),
        (leaseMs, clientPpm, leaderPpm, delayMs) => {
          const lostAtMs = usableMs(leaseMs) / (1 + clientPpm / 1_000_000);
          const endedAtMs = delayMs + withGrace(leaseMs) / (1 + leaderPpm / 1_000_000);
          // The remaining margin lets the client's event loop detect the expiry.
          expect(endedAtMs - lostAtMs).toBeGreaterThan(90);
        },
      ),
    );
  });
});

describe('LeaseRenewer', () => {
  test('the session lease ignores the acknowledgement of an unknown or older renewal', () => {
    const renewer = new LeaseRenewer(15_000, at(0));
    const first = renewer.renew(at(5000));
    const second = renewer.renew(at(6000));
    renewer.acknowledged(99);
    expect(renewer.since).toEqual(at(0));
    renewer.acknowledged(second);
    renewer.acknowledged(first);
    expect(renewer.since).toEqual(at(6000));
  });

  test('a session is renewed after a third of its TTL, and sooner while a renewal is unacknowledged', () => {
    const renewer = new LeaseRenewer(15_000, at(0));
    expect(renewer.dueMs(at(0))).toBe(5000);
    const stamp = renewer.renew(at(5000));
    expect(renewer.dueMs(at(5000))).toBeCloseTo(5000 + 5000 / 3);
    renewer.acknowledged(stamp);
    expect(renewer.dueMs(at(6000))).toBe(10_000);
  });

  test('the client remembers only a bounded number of unacknowledged session renewals', () => {
    const renewer = new LeaseRenewer(15_000, at(0));
    for (let ms = 1; ms <= 1000; ms++) renewer.renew(at(ms));
    renewer.acknowledged(1);
    expect(renewer.since).toEqual(at(0));
    renewer.acknowledged(1000);
    expect(renewer.since).toEqual(at(1000));
  });

  test('an unrenewed session changes from `held` to `suspect` at half of its TTL, and to `lost` shortly before the end', () => {
    const renewer = new LeaseRenewer(15_000, at(0));
    expect([7499, 7500, 14_599, 14_600].map((ms) => renewer.state(at(ms)))).toEqual([
      'held',
      'suspect',
      'suspect',
      'lost',
    ]);
    expect(renewer.changesInMs(at(7000))).toBe(500);
    expect(renewer.changesInMs(at(8000))).toBe(6600);
  });
});

describe('DeadlineHeap', () => {
  test('the timer heap returns due deadlines in order, after any removals', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(1000), fc.boolean()), { maxLength: 200 }), (entries) => {
        const heap = new DeadlineHeap();
        const items = entries.map(([dueMs, stays]) => ({
          dueMs: 0,
          heapIndex: -1,
          stays,
          wanted: dueMs,
          onDue() {},
        }));
        for (const item of items) heap.add(item, item.wanted);
        for (const item of items) if (!item.stays) heap.remove(item);
        const taken: number[] = [];
        for (let item = heap.takeDue(1000); item !== undefined; item = heap.takeDue(1000)) taken.push(item.dueMs);
        expect(taken).toEqual(
          items
            .filter((item) => item.stays)
            .map((item) => item.wanted)
            .sort((a, b) => a - b),
        );
        expect(items.every((item) => item.heapIndex === -1)).toBe(true);
      }),
    );
  });
});

describe('LeaderRouting', () => {
  const routing = (endpoints = ['a', 'b', 'c']): LeaderRouting => new LeaderRouting(endpoints, () => 0);

  test('a client tries its endpoints round-robin, and a known leader first', () => {
    const routes = routing();
    expect([routes.next(0), routes.next(0), routes.next(0), routes.next(0)]).toEqual(['a', 'b', 'c', 'a']);
    routes.learnLeader('c');
    expect(routes.next(0)).toBe('c');
  });

  test('a client skips an unreachable endpoint, and retries it as the leader after 5 s only if it has ever responded', () => {
    const routes = routing();
    routes.learnLeader('a');
    routes.failed('a', 0);
    expect(routes.leaderToTry(100)).toBeUndefined();
    expect([routes.next(100), routes.next(100), routes.next(100)]).toEqual(['b', 'c', 'b']);
    // An endpoint that has never responded is skipped for longer.
    expect(routes.leaderToTry(6000)).toBeUndefined();
    routes.answered('a');
    expect(routes.leaderToTry(6000)).toBe('a');
  });

  test('a client retries an unreachable endpoint immediately if that node becomes the leader', () => {
    const routes = routing();
    routes.learnLeader('a');
    routes.failed('b', 0);
    routes.learnLeader('b');
    expect(routes.leaderToTry(100)).toBe('b');
    // A node's failed dials are also forgotten if it is reported as the leader again after a period without a leader.
    routes.failed('b', 200);
    routes.learnLeader(undefined);
    routes.learnLeader('b');
    expect(routes.leaderToTry(300)).toBe('b');
  });

  test('a client does not retry an unreachable leader just because other nodes still report it as the leader', () => {
    const routes = routing();
    routes.learnLeader('a');
    routes.lost('a', 5000, 0);
    routes.failed('a', 0);
    routes.learnLeader('a');
    expect(routes.leaderToTry(100)).toBeUndefined();
  });

  test('after a connection is lost, a client tries another endpoint first, without a backoff', () => {
    const routes = routing(['a', 'b']);
    routes.learnLeader('a');
    routes.lost('a', 5000, 0);
    expect(routes.backoffMs()).toBe(0);
    expect(routes.next(0)).toBe('b');
    routes.learnLeader('a');
    expect(routes.next(0)).toBe('a');
  });

  test('the reconnect delay of a client grows exponentially up to 2 s', () => {
    const routes = new LeaderRouting(['a'], () => 0.999);
    const delays = Array.from({ length: 12 }, () => {
      routes.failed('a', 0);
      return routes.backoffMs();
    });
    expect(delays[0]).toBeLessThanOrEqual(50);
    expect(Math.max(...delays)).toBeLessThanOrEqual(2000);
    expect(delays.at(-1)).toBeGreaterThan(1000);
    expect(routes.next(0)).toBe('a');
  });

  test('a client adds and removes the addresses of discovered members, and keeps its configured endpoints', () => {
    const routes = routing(['a']);
    const members = [
      { name: 'n1', client: 'a', role: 'voter' },
      { name: 'n2', client: 'b', role: 'voter' },
      { name: 'n3', client: null, role: 'learner' },
    ] as const;
    routes.learnMembers(members, true);
    expect(routes.endpoints).toEqual(['a', 'b']);
    routes.learnMembers(members.slice(1), true);
    routes.learnMembers([{ name: 'n3', client: 'c', role: 'voter' }], false);
    expect(routes.endpoints).toEqual(['a', 'b', 'c']);
    routes.learnMembers([{ name: 'n3', client: null, role: 'voter' }], true);
    expect(routes.endpoints).toEqual(['a', 'c']);
  });
});
