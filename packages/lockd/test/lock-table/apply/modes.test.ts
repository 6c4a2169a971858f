import { describe, expect, test, vi } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { SHOWN_METADATA_LENGTH } from '../../../src/lock-table/inspection.ts';
import { TABLE_LIMITS } from '../../../src/lock-table/state/limits.ts';
import { LockRequest } from '../../../src/lock-table/state/lock-request.ts';
import { Session } from '../../../src/lock-table/state/session.ts';
import { Client, TableFixture } from '../table-fixture.ts';

const shared = { mode: 'shared' } as const;

function three(level?: number) {
  const fixture = new TableFixture(undefined, level);
  return { fixture, a: fixture.open('a'), b: fixture.open('b'), c: fixture.open('c') };
}

describe('mutual exclusion', () => {
  test('an exclusive lock is granted to the first request, and the second waits (guarantee 1)', () => {
    const { fixture, a, b } = three();
    expect(a.acquire('x')).toMatchObject({ granted: fixture.index });
    expect(b.acquire('x')).toMatchObject({ waiting: 1 });
    a.release(1);
    expect(fixture.outcomeOf(b.id, 1)).toMatchObject({ granted: fixture.index });
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  });

  test('two exclusive requests of one session for the same lock exclude each other', () => {
    const { a } = three();
    a.acquire('x');
    expect(a.acquire('x')).toMatchObject({ waiting: 1 });
  });

  test('an acquire of a held lock that does not wait fails with LOCKD_BUSY, and names the holder', () => {
    const { a, b } = three();
    const { granted } = a.acquire('x', 0, { metadata: ['host', 'h1'] });
    const holder = { session: a.id, handle: 1, token: granted, mode: 'exclusive', metadata: { host: 'h1' } };
    expect(b.acquire('x', 0)).toMatchObject({ refused: 'LOCKD_BUSY', refusal: { because: 'holder', holder } });
  });

  test('a shared acquire that does not wait, and is blocked only by a queued writer, fails with the reason `waiter`', () => {
    const { a, b, c } = three();
    a.acquire('x', 0, shared);
    b.acquire('x');
    expect(c.acquire('x', 0, shared)).toMatchObject({ refused: 'LOCKD_BUSY', refusal: { because: 'waiter' } });
  });
});

describe('FIFO order', () => {
  test('a shared request that is queued behind an exclusive request waits for it (guarantee 5)', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x', 0, shared);
    b.acquire('x');
    expect(c.acquire('x', 1000, shared)).toMatchObject({ waiting: 2 });
    a.release(1);
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
    b.release(1);
    expect(fixture.holders('x')).toEqual([`${c.id}/1`]);
  });

  test('the last waiter of a long queue gets its exact position, and other positions are capped at 1,001', {
    tags: 'thorough',
  }, () => {
    const { a, b } = three();
    a.acquire('x');
    for (let place = 1; place <= 3000; place++) {
      expect(b.acquire('x', 1000)).toMatchObject({ waiting: place });
      b.acked = b.seq;
    }
    expect(b.state(900)).toEqual([900, 'waiting', 900]);
    // Without the cap, each status query would take time linear in the queue length.
    expect(b.state(2500)).toEqual([2500, 'waiting', 1001]);
  });

  test('all shared requests at the head of a wait queue are granted together', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x');
    b.acquire('x', 1000, shared);
    c.acquire('x', 1000, shared);
    b.acquire('x');
    c.acquire('x', 1000, shared);
    a.release(1);
    expect(fixture.holders('x')).toEqual([`${b.id}/1`, `${c.id}/1`]);
    expect(fixture.waiters('x')).toEqual([`${b.id}/2`, `${c.id}/2`]);
  });

  test('a disconnected waiter is skipped, and keeps its position in the queue (guarantee 5)', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x');
    b.acquire('x');
    c.acquire('x');
    b.detach();
    a.release(1);
    expect(fixture.holders('x')).toEqual([`${c.id}/1`]);
    a.acquire('x');
    expect(fixture.waiters('x')).toEqual([`${b.id}/1`, `${a.id}/3`]);
    expect(b.attach()).toBe(true);
    c.release(1);
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  });

  test.each([TABLE_LIMITS.maxWorkPerEntry, 2])(
    'a waiter that was skipped is served before later waiters once it has reconnected, with a work budget of %i (guarantee 5)',
    (maxWorkPerEntry) => {
      const fixture = new TableFixture({ ...TABLE_LIMITS, maxWorkPerEntry });
      const [a, away, c, d] = [fixture.open('a'), fixture.open('away'), fixture.open('c'), fixture.open('d')];
      for (const client of [a, away]) for (const name of ['p', 'q', 'r', 'x']) client.acquire(name);
      for (const client of [c, d]) client.acquire('x');
      away.detach();
      fixture.finishWork();
      a.release(4);
      away.attach();
      c.release(1);
      expect(fixture.holders('x')).toEqual([`${away.id}/4`]);
    },
  );

  test('a queue with 1,000 disconnected waiters is scanned once, not at every release', () => {
    const { fixture, a, b } = three();
    a.acquire('x');
    const gone = Array.from({ length: 1000 }, (_, place) => fixture.open(`gone ${place}`));
    for (const client of gone) client.acquire('x');
    const looks = vi.spyOn(Session.prototype, 'isEligible', 'get');
    for (const client of gone) client.detach();
    for (let handle = 1; handle < 1000; handle += 2) {
      a.release(handle);
      expect(a.acquire('x')).toMatchObject({ granted: fixture.index });
    }
    expect(looks.mock.calls.length).toBeLessThan(20_000);
    looks.mockRestore();
    b.acquire('x');
    const [first, second] = [gone[3], gone[500]] as const;
    expect([second?.attach(), first?.attach()]).toEqual([true, true]);
    a.release(1001);
    expect(fixture.holders('x')).toEqual([`${first?.id}/1`]);
    first?.release(1);
    expect(fixture.holders('x')).toEqual([`${second?.id}/1`]);
    second?.release(1);
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  });

  test('reconnecting a waiter does not scan all the waiters that are still disconnected', () => {
    const { fixture, a } = three();
    a.acquire('x');
    const away = Array.from({ length: 1000 }, (_, place) => fixture.open(`away ${place}`));
    for (const client of away) client.acquire('x');
    for (const client of away) client.detach();
    const looks = vi.spyOn(Session.prototype, 'isEligible', 'get');
    for (const client of away.slice(500)) client.attach();
    expect(looks.mock.calls.length).toBeLessThan(20_000);
    looks.mockRestore();
    a.release(1);
    expect(fixture.holders('x')).toEqual([`${away[500]?.id}/1`]);
  });

  test('a waiter that reconnects is granted a lock that became free while it was disconnected', () => {
    const { fixture, a, b } = three();
    a.acquire('x');
    b.acquire('x');
    b.detach();
    a.release(1);
    expect(fixture.holders('x')).toEqual([]);
    b.attach();
    expect(fixture.outcomeOf(b.id, 1)).toMatchObject({ granted: fixture.index });
  });

  test('requests that were blocked only by a waiter are granted when that waiter disconnects', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x', 0, shared);
    b.acquire('x');
    c.acquire('x', 1000, shared);
    b.detach();
    expect(fixture.outcomeOf(c.id, 1)).toHaveProperty('granted');
  });

  test('cancelling or timing out a waiting writer grants the lock to the readers queued behind it', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x', 0, shared);
    b.acquire('x');
    c.acquire('x', 1000, shared);
    b.cancel(1);
    expect(fixture.holders('x')).toEqual([`${a.id}/1`, `${c.id}/1`]);
    b.acquire('x');
    c.acquire('x', 1000, shared);
    fixture.apply([OP.endWait, b.id, b.seq, fixture.term]);
    expect(fixture.outcomeOf(b.id, b.seq)).toEqual({ ended: 'wait-timeout' });
    expect(fixture.holders('x')).toHaveLength(3);
  });

  test('an acquire with `steal` overtakes the waiters, and notifies the holder that it has lost the lock', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x');
    b.acquire('x');
    expect(c.acquire('x', 0, { steal: true })).toMatchObject({ granted: fixture.index });
    expect(fixture.outcomeOf(a.id, 1)).toEqual({ ended: 'stolen' });
    expect(fixture.waiters('x')).toEqual([`${b.id}/1`]);
    expect(a.release(1)).toMatchObject({ refused: 'LOCKD_NOT_HELD' });
  });

  test('stealing one name of an acquireAll keeps the other names reserved for their lockDelay', () => {
    const { fixture, a, b, c } = three();
    a.acquireAll(['x', 'y'], 0, { lockDelayMs: 200 });
    b.acquire('y');
    expect(c.acquire('x', 0, { steal: true })).toMatchObject({ granted: fixture.index });
    expect(fixture.holders('x')).toEqual([`${c.id}/1`]);
    expect(fixture.waiters('y')).toEqual([`${b.id}/1`]);
  });
});

describe('fencing tokens', () => {
  test('a fencing token is the log index of its grant, so it keeps increasing after the lock was removed from the table (guarantee 2)', () => {
    const { fixture, a } = three();
    const first = a.acquire('x').granted;
    expect(first).toBe(fixture.index);
    a.release(1);
    expect(fixture.table.inspect('x')).toBeUndefined();
    const second = a.acquire('x').granted;
    expect(second).toBe(fixture.index);
    expect(second).toBeGreaterThan(first as number);
  });

  test('overlapping shared grants all carry the fencing token of the first of them (guarantee 2)', () => {
    const { a, b, c } = three();
    const { granted } = a.acquire('x', 0, shared);
    expect(b.acquire('x', 0, shared).granted).toBe(granted);
    a.release(1);
    expect(c.acquire('x', 0, shared).granted).toBe(granted);
    b.release(1);
    c.release(1);
    expect(a.acquire('x', 0, shared).granted).toBeGreaterThan(granted as number);
  });

  test('a shared grant does not inherit the fencing token of a holder whose session has expired', () => {
    const { fixture, a, b } = three();
    a.acquire('x', 0, shared, 0, 2);
    // The expiry removes requests in handle order. So the session's waiter is removed before its held lock, and
    // unblocks the next waiter.
    a.acquire('x', 1000, undefined, 0, 1);
    b.acquire('x', 1000, shared);
    a.expire();
    expect(fixture.outcomeOf(b.id, 1).granted).toBe(fixture.index);
  });

  test('a shared acquire does not scan the minHold reservations of earlier shared grants', () => {
    const { fixture, a, b } = three();
    for (let handle = 1; handle < 1000; handle += 2) {
      a.acquire('x', 0, { ...shared, minHoldMs: 3_600_000 });
      a.release(handle);
    }
    expect(fixture.table.holderCount('x')).toBe(500);
    const { granted } = b.acquire('x', 0, shared);
    expect(granted).toBe(fixture.index);
    const looks = vi.spyOn(LockRequest.prototype, 'isReservation', 'get');
    for (let others = 0; others < 100; others++) expect(b.acquire('x', 0, shared)).toMatchObject({ granted });
    expect(looks.mock.calls.length).toBeLessThan(1000);
    looks.mockRestore();
  });

  test('downgrading a lock keeps its fencing token, and grants the shared waiters at the head of the queue with that token', () => {
    const { fixture, a, b, c } = three();
    const { granted } = a.acquire('x');
    b.acquire('x', 1000, shared);
    c.acquire('x');
    expect(a.downgrade(1)).toMatchObject({ ok: { token: granted } });
    expect(fixture.outcomeOf(b.id, 1)).toMatchObject({ granted });
    expect(fixture.waiters('x')).toEqual([`${c.id}/1`]);
  });

  test('upgrading a shared lock gives a new fencing token, and fails immediately if there are other shared holders', () => {
    const { fixture, a, b } = three();
    const { granted } = a.acquire('x', 0, shared);
    b.acquire('x', 0, shared);
    expect(a.upgrade(1)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
    b.release(1);
    expect(a.upgrade(1)).toMatchObject({ ok: { token: fixture.index } });
    expect(fixture.index).toBeGreaterThan(granted as number);
    expect(b.acquire('x', 0, shared)).toMatchObject({ refused: 'LOCKD_BUSY' });
  });
});

describe('semaphores', () => {
  const two = { permits: 2 };

  test('a semaphore grants the lowest free slot, with a new fencing token', () => {
    const { fixture, a, b, c } = three();
    expect(a.acquire('s', 0, two).detail).toEqual({ slot: 1 });
    expect(b.acquire('s', 0, two).detail).toEqual({ slot: 2 });
    expect(c.acquire('s', 1000, two)).toMatchObject({ waiting: 1 });
    a.release(1);
    expect(fixture.outcomeOf(c.id, 1)).toMatchObject({ granted: fixture.index, detail: { slot: 1 } });
  });

  test('at cluster feature level 1, a semaphore request with a different limit is refused with LOCKD_CONFLICT', () => {
    const { a, b } = three(1);
    a.acquire('s', 0, two);
    expect(b.acquire('s', 0, { permits: 3 })).toMatchObject({ refused: 'LOCKD_CONFLICT', refusal: { limit: 2 } });
  });

  test('a permit is granted only within the smallest limit of the holders and the request (guarantee 1)', () => {
    const { a, b } = three();
    a.acquire('narrow', 0, { permits: 1 });
    expect(b.acquire('narrow', 0, { permits: 5 })).toHaveProperty('refused', 'LOCKD_BUSY');
    a.acquire('wide', 0, { permits: 5 });
    expect(b.acquire('wide', 0, { permits: 1 })).toHaveProperty('refused', 'LOCKD_BUSY');
    expect(b.acquire('wide', 0, { permits: 2 })).toHaveProperty('granted');
  });

  test('raising a semaphore’s limit grants permits to waiters, and lowering it revokes none (guarantee 1)', () => {
    const { fixture, a, b, c } = three();
    a.acquire('s', 0, { permits: 1 });
    b.acquire('s', 1000, { permits: 1 });
    expect(c.setLimit('s', 2)).toMatchObject({ ok: { limit: 2 } });
    expect(fixture.outcomeOf(b.id, 1)).toMatchObject({ detail: { slot: 2 } });
    c.setLimit('s', 1);
    expect(fixture.holders('s')).toHaveLength(2);
    c.acquire('s', 1000, { permits: 1 });
    a.release(1);
    // Slot 1 is free now, but the permit in slot 2 still uses up the limit of one.
    expect(fixture.holders('s')).toEqual([`${b.id}/1`]);
    b.release(1);
    expect(fixture.outcomeOf(c.id, c.seq)).toMatchObject({ detail: { slot: 1 } });
  });

  test('at cluster feature level 1, a name in use cannot be both a lock and a semaphore', () => {
    const { a, b } = three(1);
    a.acquire('x');
    expect(b.acquire('x', 0, two)).toMatchObject({ refused: 'LOCKD_KIND_MISMATCH' });
    expect(b.setLimit('x', 2)).toMatchObject({ refused: 'LOCKD_KIND_MISMATCH' });
    a.release(1);
    expect(b.acquire('x', 0, two)).toHaveProperty('granted');
    expect(a.acquire('x', 0)).toMatchObject({ refused: 'LOCKD_KIND_MISMATCH' });
    expect(a.acquireAll(['y', 'x'])).toMatchObject({ refused: 'LOCKD_KIND_MISMATCH' });
  });

  test('a semaphore with 300 slots reuses released slots in ascending order', { tags: 'thorough' }, () => {
    const fixture = new TableFixture();
    const a = fixture.open('a');
    for (let i = 1; i <= 300; i++) expect(a.acquire('s', 0, { permits: 300 }).detail).toEqual({ slot: i });
    for (const slot of [257, 33, 64, 1]) a.release(slot);
    for (const slot of [1, 33, 64, 257]) expect(a.acquire('s', 0, { permits: 300 }).detail).toEqual({ slot });
  });
});

describe('several names at once', () => {
  test('acquireAll grants all its names in one log entry, with one fencing token', () => {
    const { fixture, a } = three();
    expect(a.acquireAll(['x', 'y', 'z'])).toMatchObject({ granted: fixture.index });
    for (const name of ['x', 'y', 'z']) expect(fixture.holders(name)).toEqual([`${a.id}/1`]);
    a.release(1);
    expect(fixture.table.counters()).toMatchObject({ names: 0, held: 0 });
  });

  test('acquireAll waits until all its names are free, holds none meanwhile, and is not overtaken by later requests', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x');
    b.acquire('y');
    expect(c.acquireAll(['x', 'y'])).toMatchObject({ waiting: 1 });
    a.acquire('y');
    a.release(1);
    expect(fixture.holders('x')).toEqual([]);
    expect(a.acquire('x', 0)).toMatchObject({ refused: 'LOCKD_BUSY', refusal: { because: 'waiter' } });
    b.release(1);
    expect(fixture.outcomeOf(c.id, 1)).toMatchObject({ granted: fixture.index });
    expect(fixture.waiters('y')).toEqual([`${a.id}/2`]);
  });
});

describe('re-entry', () => {
  test('a re-entrant acquire shares the outer lock’s fencing token, and only the last release frees the lock', () => {
    const { fixture, a, b } = three();
    const { granted } = a.acquire('x');
    expect(a.acquire('x', 0, { reenter: [1] })).toMatchObject({ granted, detail: { shares: 1, holdCount: 2 } });
    b.acquire('x');
    a.release(1);
    expect(fixture.holders('x')).toEqual([`${a.id}/1`]);
    a.release(2);
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  });

  test('a re-entrant acquire ends when the lease of the outer lock expires', () => {
    const { fixture, a, b } = three();
    a.acquire('x', 0, undefined, 500);
    a.acquire('x', 0, { reenter: [1] });
    a.release(1);
    b.acquire('x');
    fixture.apply([OP.endGrant, a.id, 1, fixture.term, 0]);
    expect(fixture.outcomeOf(a.id, 2)).toEqual({ ended: 'lease-expired' });
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  });

  test('a wait for a name that the caller holds, without re-entry, is refused with LOCKD_SELF_DEADLOCK', () => {
    const { a } = three();
    a.acquire('x');
    expect(a.acquire('x', 1000, { holding: [1] })).toMatchObject({ refused: 'LOCKD_SELF_DEADLOCK' });
    expect(a.acquire('x', 0, { holding: [1] })).toMatchObject({ refused: 'LOCKD_BUSY' });
    expect(a.acquireAll(['w', 'x'], 1000, { holding: [1] })).toMatchObject({ refused: 'LOCKD_SELF_DEADLOCK' });
  });

  test('below cluster feature level 3, a shared holder’s second shared request fails with LOCKD_SELF_DEADLOCK if a writer waits', () => {
    const { a, b } = three(2);
    a.acquire('x', 0, { mode: 'shared' });
    expect(a.acquire('x', 1000, { mode: 'shared', holding: [1] })).toMatchObject({ granted: expect.any(Number) });
    b.acquire('x', 1000);
    expect(a.acquire('x', 1000, { mode: 'shared', holding: [1] })).toMatchObject({ refused: 'LOCKD_SELF_DEADLOCK' });
  });
});

describe('leases, hold times and completions', () => {
  const started = (fixture: TableFixture, kind: string) =>
    fixture.calls.filter((call) => call[0] === 'deadlineStarted' && call[1] === kind);

  test('a lease expiry that was proposed before an extend has no effect', () => {
    const { fixture, a } = three();
    expect(a.acquire('x', 0, undefined, 500).detail).toEqual({ leaseMs: 500, after: 1 });
    expect(a.extend(1, 800)).toMatchObject({ ok: { leaseMs: 800 } });
    expect(started(fixture, 'lease')).toEqual([['deadlineStarted', 'lease', a.id, 1, 'x', 800, 1]]);
    fixture.apply([OP.endGrant, a.id, 1, fixture.term, 0]);
    expect(fixture.holders('x')).toHaveLength(1);
    fixture.apply([OP.endGrant, a.id, 1, fixture.term, 1]);
    expect(fixture.outcomeOf(a.id, 1)).toEqual({ ended: 'lease-expired' });
  });

  test('maxHold ends a grant although its session is alive', () => {
    const { fixture, a } = three();
    a.acquire('x', 0, { maxHoldMs: 900 });
    fixture.apply([OP.endMaxHold, a.id, 1, fixture.term]);
    expect(fixture.outcomeOf(a.id, 1)).toEqual({ ended: 'max-hold' });
  });

  test('minHold keeps the name reserved after a release, counted from the grant', () => {
    const { fixture, a, b } = three();
    a.acquire('x', 0, { minHoldMs: 1000 });
    const generation = started(fixture, 'reserve')[0]![6] as number;
    a.release(1);
    expect(b.acquire('x', 0)).toMatchObject({ refused: 'LOCKD_BUSY', refusal: { because: 'minHold' } });
    b.acquire('x');
    fixture.apply([OP.endReserve, generation, fixture.term]);
    expect(fixture.outcomeOf(b.id, 2)).toHaveProperty('granted');
  });

  test('a lock is free right after its release if its minHold passed while it was held', () => {
    const { fixture, a, b } = three();
    a.acquire('x', 0, { minHoldMs: 1000 });
    fixture.apply([OP.endReserve, started(fixture, 'reserve')[0]![6] as number, fixture.term]);
    a.release(1);
    expect(b.acquire('x', 0)).toHaveProperty('granted');
  });

  test('minHold on a semaphore permit keeps its slot reserved after the release, which acts as a rate limit', () => {
    const { fixture, a, b } = three();
    const rate = { permits: 2, minHoldMs: 1000 };
    a.acquire('api', 0, rate);
    const generation = started(fixture, 'reserve')[0]![6] as number;
    a.release(1);
    expect(b.acquire('api', 0, rate).detail).toEqual({ slot: 2 });
    expect(a.acquire('api', 1000, rate)).toMatchObject({ waiting: 1 });
    fixture.apply([OP.endReserve, generation, fixture.term]);
    expect(fixture.outcomeOf(a.id, 3).detail).toEqual({ slot: 1 });
  });

  test('refusing a semaphore request does not scan the 999 permits that minHold reserves', { tags: 'thorough' }, () => {
    const { fixture, a, b } = three();
    const rate = { permits: 1000, minHoldMs: 60_000 };
    for (let count = 0; count < 1000; count++) {
      const { handle } = a.acquire('api', 0, rate);
      if (count < 999) a.release(handle);
      a.acked = a.seq;
    }
    const looks = vi.spyOn(LockRequest.prototype, 'isReservation', 'get');
    const holder = { holder: { session: a.id, handle: a.seq } };
    for (let count = 0; count < 100; count++) {
      expect(b.acquire('api', 0, rate)).toMatchObject({ refused: 'LOCKD_BUSY', refusal: holder });
      expect(fixture.table.inspect('api')).toMatchObject({ holderCount: 1 });
    }
    expect(looks.mock.calls.length).toBeLessThan(10_000);
    looks.mockRestore();
    a.release(a.seq);
    expect(b.acquire('api', 0, rate)).toMatchObject({ refusal: { because: 'minHold' } });
  });

  test('lockDelay applies after a session expiry, but not after a release', () => {
    const { fixture, a, b } = three();
    a.acquire('x', 0, { lockDelayMs: 200 });
    a.release(1);
    a.acquire('x', 0, { lockDelayMs: 200 });
    b.acquire('x');
    a.expire();
    expect(b.acquire('x', 0)).toMatchObject({ refusal: { because: 'delay' } });
    // The session expiry started the lock delay, so the waiter has not been granted the lock.
    expect(fixture.holders('x')).toEqual([]);
    const standing: number[] = [];
    const steps = fixture.table.deadlines(
      (kind, _session, _handle, _key, _lengthMs, generation) => kind === 'reserve' && standing.push(generation),
    );
    while (steps.next().done !== true);
    fixture.apply([OP.endReserve, standing[0]!, fixture.term]);
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  });

  test('lockDelay applies after the lease or maxHold of a grant expires', () => {
    const { fixture, a, b } = three();
    const rests = { lockDelayMs: 200 };
    a.acquire('x', 0, rests, 500);
    a.acquire('y', 0, { ...rests, maxHoldMs: 900 });
    fixture.apply([OP.endGrant, a.id, 1, fixture.term, 0]);
    fixture.apply([OP.endMaxHold, a.id, 2, fixture.term]);
    for (const name of ['x', 'y']) expect(b.acquire(name, 0)).toMatchObject({ refusal: { because: 'delay' } });
  });

  test('below cluster feature level 3, a waiter for a completed once() job gets `done` at the release, and a later request gets it immediately', () => {
    const { fixture, a, b, c } = three(2);
    const once = { onceKey: '2026-11-23' };
    a.acquire('nightly', 0, once);
    b.acquire('nightly', 1000, once);
    a.complete(1, '2026-11-23');
    a.release(1);
    expect(fixture.outcomeOf(b.id, 1)).toEqual({ ok: { done: true } });
    expect(c.acquire('nightly', 0, once)).toMatchObject({ ok: { done: true } });
    expect(c.acquire('nightly', 0, { onceKey: 'tomorrow' })).toHaveProperty('granted');
  });

  test('a waiter for a once() job gets the lock if the holder’s session expires before the job completes', () => {
    const { fixture, a, b } = three();
    a.acquire('nightly', 0, { onceKey: 'k' });
    b.acquire('nightly', 1000, { onceKey: 'k' });
    a.expire();
    expect(fixture.outcomeOf(b.id, 1)).toHaveProperty('granted');
  });
});

describe('inspection', () => {
  test.each([
    [10, 'a few'],
    [5000, 'most'],
  ])(
    'an incremental lock listing returns the final state although its first %i locks are released while it runs',
    { tags: 'thorough' },
    (gone) => {
      const fixture = new TableFixture();
      const a = fixture.open('a');
      const nameOf = (number: number): string => `n${String(number).padStart(6, '0')}`;
      const acquire = (number: number): number => {
        a.acked = a.seq;
        return a.acquire(nameOf(number)).handle;
      };
      // Descending order makes the listing discard as many candidates as possible.
      const handles = new Map<number, number>();
      for (let number = 60_000; number > 0; number -= 2) handles.set(number, acquire(number));
      const steps = fixture.table.list('n', 1000, undefined);
      expect(steps.next().done).toBe(false);
      for (let number = 2; number <= 2 * gone; number += 2) {
        a.acked = a.seq;
        a.release(handles.get(number) as number);
      }
      for (let number = 1; number < 100; number += 2) acquire(number);
      let last = steps.next();
      while (last.done !== true) last = steps.next();
      expect(last.value).toEqual(fixture.list('n', 1000));
      expect(last.value).toHaveLength(1000);
    },
  );

  test('the lock table lists locks by prefix, page by page, in the order of UTF-16 code units', () => {
    const fixture = new TableFixture();
    const a = fixture.open('a');
    const names = ['p:\uff5e', 'p:b', 'q', 'p:a', 'p:\ud83d\ude00', 'p:a1', 'o'];
    for (const name of names) a.acquire(name);
    const expected = names.filter((name) => name.startsWith('p:')).sort();
    expect(fixture.list('p:', 10, undefined).map((info) => info.name)).toEqual(expected);
    const paged: string[] = [];
    for (;;) {
      const page = fixture.list('p:', 2, paged.at(-1));
      if (page.length === 0) break;
      paged.push(...page.map((info) => info.name));
    }
    expect(paged).toEqual(expected);
  });

  test('inspect returns the first 1,000 holders and waiters of a lock, list returns 20, and both count the rest', () => {
    const { fixture, a, b } = three();
    for (let count = 0; count < 1001; count++) {
      a.acquire('x', 0, shared);
      a.acked = a.seq;
    }
    for (let count = 0; count < 1001; count++) {
      b.acquire('x');
      b.acked = b.seq;
    }
    const shown = [fixture.table.inspect('x'), fixture.list('', 1, undefined)[0]];
    const sizes = shown.map((info) => [info?.holders.length, info?.waiters.length]);
    expect(sizes).toEqual([
      [1000, 1000],
      [20, 20],
    ]);
    for (const info of shown) expect(info).toMatchObject({ holderCount: 1001, waiterCount: 1001 });
  });

  test('a lock listing merges a session’s metadata into the metadata of each lock that it holds', () => {
    const fixture = new TableFixture();
    fixture.apply([OP.open, 'a', 15_000, 0, 0, ['host', 'web-1', 'job', 'any']]);
    const a = new Client(fixture, fixture.index, 'a');
    a.acquire('x');
    a.acquire('y', 0, { metadata: ['job', 'nightly'] });
    const shown = fixture.list('', 1000, undefined).map((row) => row.holders[0]?.metadata);
    expect(shown).toEqual([
      { host: 'web-1', job: 'any' },
      { host: 'web-1', job: 'nightly' },
    ]);
  });

  test('a lock listing omits the metadata of further holders once the response would get too large', {
    tags: 'thorough',
  }, () => {
    const fixture = new TableFixture();
    const a = fixture.open('a');
    const metadata = ['note', 'x'.repeat(4000)];
    for (let i = 0; i < 100; i++) a.acquire(`n${100 + i}`, 0, { metadata });
    const holders = fixture.list('n', 1000, undefined).map((row) => row.holders[0]);
    const shown = holders.filter((holder) => holder?.metadata !== undefined).length;
    expect(holders.filter((holder) => holder !== undefined)).toHaveLength(100);
    expect(shown).toBe(Math.floor(SHOWN_METADATA_LENGTH / 4004));
    expect(fixture.table.inspect('n199')?.holders[0]?.metadata).toEqual({ note: 'x'.repeat(4000) });
  });
});
