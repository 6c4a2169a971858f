import type { EachResult, HeldLock, Tick } from '@lockd/client';
import { expectTypeOf, test } from 'vitest';

// The check is that this compiles.
test('`each` infers its item, takes no object as an ID, and leaves a lock a partial tick', () => {
  const job = async ({ each }: Tick, lock: HeldLock, rows: AsyncIterable<{ id: number }>) => {
    const result = each('send', rows, { id: (row) => row.id }, (row, { idempotencyKey }) => {
      expectTypeOf([row, idempotencyKey] as const).toEqualTypeOf<readonly [{ id: number }, string]>();
    });
    // @ts-expect-error
    await each('send', rows, { id: (row) => row }, () => {});
    expectTypeOf(lock).toExtend<Partial<Tick>>();
    return result;
  };
  expectTypeOf(job).returns.resolves.toEqualTypeOf<EachResult>();
});
