import { executionAsyncResource } from 'node:async_hooks';
import { expect, test } from 'vitest';
import type { HeldLock } from '../../src/api/held-lock.ts';
import { HoldingContext } from '../../src/api/holding.ts';
import { connected, soon } from '../support/setup.ts';

/** Before version 24, Node adds a property to every async resource for each enabled AsyncLocalStorage. */
const carried = (): Promise<number> =>
  new Promise((resolve) => {
    setImmediate(() => resolve(Object.getOwnPropertySymbols(executionAsyncResource()).length));
  });

test('tracking lasts until the last critical section of any client has ended, and resumes with the next', async () => {
  const [one, other] = [await connected(), await connected()];
  const context = new HoldingContext(true);
  const before = await carried();
  for (const name of ['first', 'second']) {
    let finish = (): void => {};
    const held = one.client.withLock(name, async () => {
      await new Promise<void>((resolve) => {
        finish = resolve;
      });
      return context.locks().map((lock) => lock.name);
    });
    await one.world.settle();
    const failing = other.client.withLock('other', () => Promise.reject(new Error('failed')));
    expect(await soon(other.world, failing.catch(String))).toBe('Error: failed');
    finish();
    expect(await soon(one.world, held)).toEqual([name]);
    expect(await carried()).toBe(before);
  }
});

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

test('creating many clients adds no properties to the async resources of the process', async () => {
  const useOnce = (): void => new HoldingContext(true).run({ held: true } as HeldLock, () => {});
  useOnce();
  const before = await carried();
  for (let client = 0; client < 20; client++) useOnce();
  expect(await carried()).toBe(before);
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
