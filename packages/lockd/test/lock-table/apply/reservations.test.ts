import { describe, expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { STEP_MS } from '../../../src/lock-table/state/steps.ts';
import { chunksOf, restored, TableFixture } from '../table-fixture.ts';

function two() {
  const fixture = new TableFixture();
  return { fixture, a: fixture.open('a'), b: fixture.open('b') };
}

const HOUR_MS = 3_600_000;
/** Acquire options with `minHold` and `lockDelay`, as the SDK sends them. */
const report = { minHoldMs: HOUR_MS, lockDelayMs: 1000, confirms: true };

/** Returns the deadlines that a new leader would start, except waits. */
function deadlines(fixture: TableFixture): [kind: string, lengthMs: number][] {
  const found: [string, number][] = [];
  const steps = fixture.table.deadlines((kind, _session, _handle, _key, lengthMs) => {
    if (kind !== 'wait') found.push([kind, lengthMs]);
  });
  while (steps.next().done !== true);
  return found;
}

describe('grant confirmation', () => {
  test('a grant that its client has not confirmed leaves no minHold reservation if it is cancelled', () => {
    const { fixture, a, b } = two();
    expect(a.acquire('x', 0, report).detail).toEqual({ unconfirmed: true });
    a.cancel(1);
    expect(b.acquire('x', 0)).toHaveProperty('granted');
    expect(deadlines(fixture)).toEqual([]);
  });

  test('a grant that its client has not confirmed leaves no minHold reservation if its session expires', () => {
    const { a, b } = two();
    b.acquire('x');
    a.acquire('x', 1000, report);
    b.release(1);
    a.expire();
    expect(b.acquire('x', 0)).toHaveProperty('granted');
  });

  test('an acquireAll that its client has not confirmed leaves no reservation on any name if its session expires', () => {
    const { a, b } = two();
    a.acquireAll(['x', 'y'], 0, report);
    a.expire();
    expect(b.acquireAll(['x', 'y'], 0)).toHaveProperty('granted');
  });

  test('an acquireAll that waited and was then confirmed by its client keeps all its names reserved after its session expires', () => {
    const { fixture, a, b } = two();
    b.acquire('y');
    a.acquireAll(['x', 'y'], 1000, report);
    b.release(1);
    expect(fixture.outcomeOf(a.id, 1)).toMatchObject({ detail: { unconfirmed: true } });
    a.confirm(1);
    a.expire();
    for (const name of ['x', 'y']) expect(b.acquire(name, 0)).toHaveProperty('refused', 'LOCKD_BUSY');
  });

  test('a grant that its client confirmed or released stays reserved for minHold after the session expires', () => {
    const { fixture, a, b } = two();
    a.acquire('x', 0, report);
    expect(a.confirm(1)).toEqual({ ok: null, handle: 2 });
    a.acquire('y', 0, report);
    a.release(3);
    a.expire();
    for (const name of ['x', 'y']) expect(b.acquire(name, 0)).toHaveProperty('refused', 'LOCKD_BUSY');
    expect(fixture.table.inspect('x')).toMatchObject({
      holders: [],
      reservations: [{ why: 'delay', restMs: HOUR_MS }],
    });
  });

  test('minHold keeps a lock reserved after its session expires if the client never confirms grants, as in a log of format 1', () => {
    const { a, b } = two();
    a.acquire('x', 0, { minHoldMs: HOUR_MS });
    a.expire();
    expect(b.acquire('x', 0)).toMatchObject({ refusal: { because: 'minHold', retryAfterMs: HOUR_MS } });
  });
});

test('a new leader shortens its lease and minHold timers by the time that earlier leaders logged as elapsed, less a safety margin', () => {
  const { fixture, a } = two();
  a.acquire('x', 0, { maxHoldMs: 60_000 }, 30_000);
  a.acquire('y', 0, { minHoldMs: HOUR_MS });
  a.release(2);
  for (let step = 0; step < 12; step++) fixture.apply([OP.countStep]);
  expect(deadlines(fixture)).toEqual([
    // Only 6/7 of the elapsed time is deducted from leases and maxHold, in case the old leader's clock ran fast.
    ['lease', 30_000 - Math.floor((60 * STEP_MS) / 7)],
    ['max-hold', 60_000 - Math.floor((60 * STEP_MS) / 7)],
    ['reserve', HOUR_MS - 10 * STEP_MS],
  ]);
  a.extend(1, 30_000);
  expect(deadlines(fixture)[0]).toEqual(['lease', 30_000]);
});

test('the lock table asks the leader to log the passing time until a re-entry’s minHold has passed, also after a restore', () => {
  const { fixture, a } = two();
  a.acquire('x', 0);
  a.acquire('x', 0, { reenter: [1], minHoldMs: 3 * STEP_MS });
  const needs: boolean[] = [];
  for (let step = 0; step < 6; step++) {
    needs.push(fixture.table.hasInnerMinHold);
    expect(restored(chunksOf(fixture.table.beginSnapshot())).hasInnerMinHold).toBe(needs.at(-1));
    fixture.apply([OP.countStep]);
  }
  expect(needs).toEqual([true, true, true, true, true, false]);
});

describe('stealing one name of an acquire-all', () => {
  function robbed(options = {}) {
    const fixture = new TableFixture();
    const [holder, stealer, waiter] = [fixture.open('holder'), fixture.open('thief'), fixture.open('waiter')];
    holder.acquireAll(['x', 'y', 'z'], 0, options);
    waiter.acquire('y');
    stealer.acquire('x', 0, { steal: true });
    return { fixture, holder, stealer, waiter };
  }

  test('stealing one name of an acquireAll ends the whole grant, and reserves the other names until the former holder releases', () => {
    const { fixture, holder, stealer, waiter } = robbed();
    expect(holder.state(1)).toEqual([1, 'ended', 'stolen']);
    expect(['x', 'y', 'z'].map((name) => fixture.holders(name))).toEqual([[`${stealer.id}/1`], [], []]);
    expect(fixture.table.inspect('z')?.reservations).toMatchObject([{ why: 'break', restMs: 17_500 }]);
    // The SDK sends this release after it has notified its caller.
    expect(holder.release(1)).toMatchObject({ refused: 'LOCKD_NOT_HELD' });
    expect(fixture.holders('y')).toEqual([`${waiter.id}/1`]);
    expect(stealer.acquire('z', 0)).toHaveProperty('granted');
  });

  test('after one name of an acquireAll is stolen, the other names are freed after the session TTL if the holder never releases', () => {
    const { fixture, waiter } = robbed();
    expect(deadlines(fixture)).toEqual([
      ['reserve', 17_500],
      ['reserve', 17_500],
    ]);
    const generations: number[] = [];
    const steps = fixture.table.deadlines((kind, _session, _handle, _key, _lengthMs, generation) => {
      if (kind === 'reserve') generations.push(generation);
    });
    while (steps.next().done !== true);
    for (const generation of generations) fixture.apply([OP.endReserve, generation, fixture.term]);
    expect(fixture.holders('y')).toEqual([`${waiter.id}/1`]);
    expect(fixture.table.inspect('z')).toBeUndefined();
  });

  test('after one name of an acquireAll is stolen, the other names stay reserved for their lockDelay even if the holder releases', () => {
    const { fixture, holder } = robbed({ lockDelayMs: 1000 });
    holder.release(1);
    expect(fixture.holders('y')).toEqual([]);
  });
});

describe('unreserve', () => {
  test('`unreserve` ends a minHold reservation, and grants the lock to the waiter', () => {
    const { fixture, a, b } = two();
    a.acquire('x', 0, { minHoldMs: HOUR_MS });
    a.release(1);
    b.acquire('x');
    expect(a.unreserve('x')).toMatchObject({ ok: { ended: 1, isMore: false } });
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
    expect(a.unreserve('x')).toMatchObject({ ok: { ended: 0 } });
  });

  test('`unreserve` frees a semaphore’s reserved slots, and does not affect permits that are held', () => {
    const { fixture, a, b } = two();
    const rate = { permits: 2, minHoldMs: HOUR_MS };
    a.acquire('x', 0, rate);
    b.acquire('x', 0, rate);
    a.release(1);
    expect(fixture.table.inspect('x')).toMatchObject({ holderCount: 1, reservationCount: 1 });
    a.unreserve('x');
    expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
    expect(a.acquire('x', 0, rate).detail).toEqual({ slot: 1 });
  });
});
