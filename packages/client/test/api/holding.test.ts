import { expect, test } from 'vitest';
import type { HeldLock } from '../../src/api/held-lock.ts';
import { HoldingContext } from '../../src/api/holding.ts';

test('the async context drops a released lock when a timer that was set under it takes the next lock', () => {
  const context = new HoldingContext(true);
  const [enclosing, first, second] = ['enclosing', 'first', 'second'].map((name) => ({ name, held: true }));
  const names = context.run(enclosing as unknown as HeldLock, () =>
    context.run(first as unknown as HeldLock, () => {
      // The lock is released, but a timer that was set under it still runs in its context.
      Object.assign(first as object, { held: false });
      return context.run(second as unknown as HeldLock, () => context.locks().map((lock) => lock.name));
    }),
  );
  expect(names).toEqual(['second', 'enclosing']);
});

test('the async context drops released locks when a task keeps acquiring the next lock before releasing its current one', () => {
  const context = new HoldingContext(true);
  const [first, second, third] = ['first', 'second', 'third'].map((name) => ({ name, held: true }));
  const names = context.run(first as unknown as HeldLock, () =>
    context.run(second as unknown as HeldLock, () => {
      Object.assign(first as object, { held: false });
      return context.run(third as unknown as HeldLock, () => context.locks().map((lock) => lock.name));
    }),
  );
  expect(names).toEqual(['third', 'second']);
});
