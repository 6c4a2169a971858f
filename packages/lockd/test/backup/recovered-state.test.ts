import { describe, expect, test } from 'vitest';
import { recoveredState } from '../../src/backup/recovered-state.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { TableFixture } from '../lock-table/table-fixture.ts';

const FIRST = 1_800_000_000_000_000;

/** Returns the kind and lock name of every timer that a leader would start for this lock table. */
function deadlinesOf(table: LockTable): string[] {
  const found: string[] = [];
  const steps = table.deadlines((kind, _session, _handle, key) => found.push(`${kind} ${key}`));
  while (steps.next().done !== true);
  return found.sort();
}

/** Returns the duration that a new leader gives each reservation, by name. */
function reservedMs(table: LockTable): Record<string, number> {
  const found: Record<string, number> = {};
  const steps = table.deadlines((kind, _session, _handle, name, lengthMs) => {
    if (kind === 'reserve') found[name] = Math.max(found[name] ?? 0, lengthMs);
  });
  while (steps.next().done !== true);
  return found;
}

test.each([1, 2, LATEST_LEVEL])(
  'at cluster feature level %i, recovery from a backup drops sessions, holders and waiters, but keeps lock reservations and completed once() jobs',
  (level) => {
    const fixture = new TableFixture(undefined, level);
    const [holder, other] = [fixture.open('holder'), fixture.open('other')];
    holder.acquire('plain');
    other.acquire('plain');
    holder.acquire('delayed', 0, { lockDelayMs: 5000 });
    holder.acquireAll(['a', 'b'], 0, { minHoldMs: 5000 });
    const released = holder.acquire('released', 0, { minHoldMs: 5000 });
    holder.release(released.handle);
    holder.acquire('semaphore', 0, { permits: 3, minHoldMs: 5000 });
    holder.acquire('unreserved semaphore', 0, { permits: 3 });
    const work = holder.acquire('nightly', 0, { onceKey: 'monday' });
    holder.complete(work.handle, 'monday');

    const remains = recoveredState(fixture.table, FIRST, 9);
    expect(remains.counters()).toMatchObject({ sessions: 0, held: 0, waiting: 0, names: 5, completions: 1 });
    expect(remains.index).toBe(FIRST);
    const reserved = ['a', 'b', 'delayed', 'released', 'semaphore'];
    expect(deadlinesOf(remains).filter((deadline) => deadline.startsWith('reserve'))).toEqual(
      reserved.map((name) => `reserve ${name}`),
    );

    const next = new TableFixture();
    Object.assign(next, { table: remains, index: FIRST, term: 9 });
    const newcomer = next.open('newcomer');
    expect(newcomer.acquire('plain', 0).granted).toBeGreaterThan(FIRST);
    expect(newcomer.acquire('delayed', 0)).toMatchObject({ refused: 'LOCKD_BUSY' });
    expect(newcomer.acquire('semaphore', 0, { permits: 3 }).detail).toMatchObject({ slot: 2 });
    expect(newcomer.acquire('nightly', 0, { onceKey: 'monday' }).ok).toEqual({ done: true });
  },
);

describe.each([2, LATEST_LEVEL])('at level %i', (level) => {
  test('after a recovery, every minHold and lockDelay period restarts with its full duration', () => {
    const fixture = new TableFixture(undefined, level);
    const countSteps = (count: number): void => {
      for (let step = 0; step < count; step++) fixture.apply([OP.countStep]);
    };
    countSteps(50);
    const holder = fixture.open('holder');
    holder.acquire('minHold', 0, { minHoldMs: 60_000 });
    holder.acquire('shared', 0, { mode: 'shared', lockDelayMs: 20_000 });
    holder.acquire('unconfirmed', 0, { lockDelayMs: 30_000, confirms: true });
    holder.release(holder.acquire('released', 0, { minHoldMs: 40_000 }).handle);
    const outer = holder.acquire('re-entered', 0);
    holder.acquire('re-entered', 0, { reenter: [outer.handle], minHoldMs: 50_000 });
    holder.release(outer.handle);
    countSteps(10);

    expect(reservedMs(recoveredState(fixture.table, FIRST, 9))).toEqual({
      minHold: 60_000,
      shared: 20_000,
      unconfirmed: 30_000,
      released: 40_000,
      're-entered': 50_000,
    });
  });

  test('after recovery from a backup, a semaphore keeps its permit limit, and permits held with a lockDelay stay reserved', () => {
    const fixture = new TableFixture(undefined, level);
    fixture.open('holder').acquire('pool', 0, { permits: 4, count: 3, lockDelayMs: 5000 });

    const next = new TableFixture();
    Object.assign(next, { table: recoveredState(fixture.table, FIRST, 9), index: FIRST, term: 9 });
    const newcomer = next.open('newcomer');
    expect(newcomer.acquire('pool', 0, { permits: 10 }).detail).toMatchObject({ slot: 4 });
    expect(newcomer.acquire('pool', 0, { permits: 10 })).toMatchObject({ refused: 'LOCKD_BUSY' });
  });
});
