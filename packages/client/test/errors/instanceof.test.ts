import { expect, test, vi } from 'vitest';
import { LockdError, LockLost } from '../../src/index.ts';

test('errors from a second copy of the SDK package pass `instanceof LockdError` and `instanceof LockLost`', async () => {
  vi.resetModules();
  const copy = await import('../../src/index.ts');
  expect(copy.LockdError).not.toBe(LockdError);

  const lost = new copy.LockLost('stolen', 'x', 1);
  const other = new copy.LockdError('LOCKD_BUSY', 'busy', { retryable: true, outcome: 'not-applied' });
  expect([lost instanceof LockLost, lost instanceof LockdError]).toEqual([true, true]);
  expect([other instanceof LockLost, other instanceof LockdError]).toEqual([false, true]);
});

test('`instanceof LockdError` is false for other values, and works normally for subclasses that an application defines', () => {
  class Mine extends LockdError {}
  const options = { retryable: false, outcome: 'unknown' } as const;
  const [mine, plain] = [new Mine('LOCKD_BUSY', '', options), new LockdError('LOCKD_BUSY', '', options)];
  expect([mine instanceof Mine, mine instanceof LockdError, plain instanceof Mine]).toEqual([true, true, false]);
  for (const value of [new Error('LockdError'), { name: 'LockdError' }, null, undefined, 'LockdError']) {
    expect((value as unknown) instanceof LockdError).toBe(false);
  }
});
