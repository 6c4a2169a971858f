import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { HeldLock } from '../../src/api/held-lock.ts';
import { ForgottenLocks } from '../../src/locks/forgotten-locks.ts';
import type { Hold } from '../../src/locks/hold.ts';
import { connected, soon } from '../support/setup.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

test('a warning is emitted if a lock that was garbage-collected without a release blocks its own client', async () => {
  const warnings: string[] = [];
  const forgotten = new ForgottenLocks((message) => warnings.push(message));
  const { world, cluster, client } = await connected();
  const holds: Hold[] = [];
  const acquire = async (name: string): Promise<HeldLock> => {
    const lock = await soon(world, client.acquire(name));
    const hold = HeldLock.holdOf(lock);
    forgotten.track(lock, hold);
    holds.push(hold);
    return lock;
  };
  const kept = await acquire('kept');
  await acquire('forgotten');
  for (let round = 0; warnings.length === 0 && round < 50; round++) {
    collectGarbage();
    await turn();
    for (const hold of holds) forgotten.isInTheWay(hold);
  }
  expect(warnings).toEqual([expect.stringMatching(/^lock "forgotten" blocks its own client/)]);
  expect([cluster.holder('forgotten') !== undefined, kept.held]).toEqual([true, true]);
});
