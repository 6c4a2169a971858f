import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { ForgottenLocks } from '../../src/locks/forgotten-locks.ts';

test('a tracked lock is garbage-collected although its hold refers to it', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const tracker = new ForgottenLocks(() => {});
  const track = (lock = {}) => {
    tracker.track(lock, { spec: { onWaiting: () => lock } } as never);
    return new WeakRef(lock);
  };
  const reference = track();
  await new Promise(setImmediate);
  collect();
  expect([tracker, reference.deref()]).toEqual([tracker, undefined]);
});
