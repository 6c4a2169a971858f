import { describe, expect, test, vi } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { LockRequest } from '../../src/lock-table/state/lock-request.ts';
import { TableFixture } from './table-fixture.ts';

const namesOf = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, n) => `${prefix}${n}`);

/** Measures work without a clock: every loop over names or waiters reads one of these properties. */
function stepsOf(action: () => void, properties: readonly (keyof LockRequest)[] = ['name', 'record']): number {
  let steps = 0;
  const spies = properties.map((property) => {
    const original = Object.getOwnPropertyDescriptor(LockRequest.prototype, property) as PropertyDescriptor;
    Object.defineProperty(LockRequest.prototype, property, {
      configurable: true,
      get() {
        steps++;
        return original.get?.call(this);
      },
    });
    return () => Object.defineProperty(LockRequest.prototype, property, original);
  });
  try {
    action();
  } finally {
    for (const restore of spies) restore();
  }
  return steps;
}

vi.setConfig({ testTimeout: 120_000 });

describe.each([2, 3])('the cost of operations on many names at level %i', (level) => {
  function start() {
    const fixture = new TableFixture(undefined, level);
    fixture.checkedCount = 0;
    return { fixture, a: fixture.open('a'), b: fixture.open('b'), c: fixture.open('c') };
  }

  test('an acquireAll of 999 names that overtakes another waiting acquireAll takes linear time', () => {
    const { fixture, a, b } = start();
    const [users, items] = [namesOf('user', 1000), namesOf('item', 999)];
    a.acquireAll(users);
    b.acquireAll([...items, 'user999'], 60_000);
    expect(stepsOf(() => a.acquireAll(items, 60_000, { holding: [1] }))).toBeLessThan(30_000);
    expect(fixture.holders('item0')).toEqual([`${a.id}/2`]);
  });

  test('releasing 999 names takes linear time if an acquireAll that waits for them stays blocked by its last name', () => {
    const { a, b, c } = start();
    const names = namesOf('n', 999);
    a.acquireAll(names);
    c.acquire('last');
    b.acquireAll([...names, 'last'], 60_000);
    expect(stepsOf(() => a.release(1))).toBeLessThan(30_000);
  });

  test('waiting acquireAll requests trigger no deadlock search if their callers hold no locks', {
    tags: 'thorough',
  }, () => {
    const { fixture, a, b } = start();
    a.acquireAll(namesOf('n', 64));
    for (let count = 0; count < 1000; count++) b.acquireAll(namesOf('n', 64), 60_000);
    expect(fixture.table.mayDeadlock).toBe(false);
  });

  test.each(['detach', 'close'] as const)(
    'a session with 1,000 waiting acquireAll requests is disconnected or closed in linear time (case: %s)',
    { tags: 'thorough' },
    (action) => {
      const { fixture, a, b, c } = start();
      const names = namesOf('n', 50);
      a.acquire('n49');
      for (let count = 0; count < 1000; count++) b.acquireAll(names, 60_000);
      c.acquire('n0', 60_000);
      const steps = stepsOf(() => {
        b[action]();
        c.acquireAll(names, 0);
      }, ['session']);
      expect(steps).toBeLessThan(10_000);
      fixture.finishWork();
      expect(fixture.holders('n0')).toEqual([`${c.id}/1`]);
    },
  );

  test('a deadlock search over 400 re-entrant locks and 400 waits yields to the event loop between 10 and 100 times', {
    tags: 'thorough',
  }, () => {
    const { fixture, a, b } = start();
    b.acquire('busy');
    const holding = [a.acquire('tree').handle];
    while (holding.length < 400) holding.push(a.acquire('tree', 0, { reenter: [1] }).handle);
    for (let count = 0; count < 400; count++) a.acquire('busy', 60_000, { holding });
    b.acquire('tree', 60_000, { holding: [b.acquire('other').handle] });
    const slices = [...fixture.table.searchDeadlocks(fixture.index)];
    expect(slices.filter((found) => found !== undefined)).toEqual([]);
    expect(slices.length).toBeGreaterThan(10);
    expect(slices.length).toBeLessThan(100);
  });
});

test('if moving a request ahead of other waiters is too much work for one log entry, the deadlock detector grants the request later', {
  tags: 'thorough',
}, () => {
  const fixture = new TableFixture();
  fixture.checkedCount = 0;
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  const wanted = namesOf('wanted', 300);
  a.acquire('own');
  for (const name of wanted) b.acquireAll([name, ...namesOf(`${name}:`, 998), 'own'], 60_000);
  expect(stepsOf(() => a.acquireAll(wanted, 60_000, { holding: [1] }))).toBeLessThan(500_000);
  expect(a.state(2)[1]).toBe('waiting');
  fixture.apply([OP.breakDeadlock, fixture.term, fixture.table.findDeadlock(fixture.index) ?? []]);
  expect(a.state(2)[1]).toBe('granted');
});
