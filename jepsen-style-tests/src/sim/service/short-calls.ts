/**
 * A workload for the check of outcomes. Its waits and leases are short, so that one fault can hide a whole grant, and
 * it makes the calls that no other workload makes.
 */

import { LockdError } from '@lockd/client';
import { period } from '../../periods.ts';
import type { MixedSurroundings } from './mixed/mixed-lane.ts';

type Program = (around: MixedSurroundings) => Promise<unknown>;

const NAME = 'short:1';
const PERMITS = 'short:permits';
const LEASE_MS = 300;

/** Waits behind a lock of its own, so that each round has a wait. */
const lock: Program = async ({ name, client, random, time, stop }) => {
  const own = `short:${name}`;
  await client.acquire(own, { lease: period(LEASE_MS), wait: 800 });
  const limit = random.pick([{ lease: LEASE_MS }, { maxHold: LEASE_MS }]);
  const held = await client.acquire(own, { ...limit, wait: random.between(300, 600) });
  await time.sleep(random.between(0, LEASE_MS), stop);
  await ('lease' in limit ? held.extend(LEASE_MS) : held.downgrade().then(() => held.upgrade()));
  await held.release();
};

const keyedLock: Program = async ({ name, client, random, time }) => {
  const key = `short key of ${name} at ${time.nowNs()}`;
  await client.keyed.acquire(NAME, { key, lease: period(LEASE_MS), wait: random.pick([0, 800]) });
  await client.keyed.extend(NAME, key, period(LEASE_MS - 1));
  await client.keyed.release(NAME, key);
};

const permit: Program = async ({ client }) => {
  const semaphore = client.semaphore(PERMITS, { limit: 2 });
  const held = await semaphore.acquire({ maxHold: 3 * LEASE_MS, wait: 800 });
  await semaphore.setLimit(2);
  await client.revokePermit(PERMITS, held, { lockDelay: period(LEASE_MS) });
  await client.unreserve(PERMITS);
};

const job: Program = async ({ name, client }) => {
  await client.once(NAME, { key: `job of ${name}`, keep: '1d', maxHold: LEASE_MS, wait: 800 }, () => {});
  await client.resetCompletion(NAME, `job of ${name}`);
};

const latch: Program = async ({ name, client }) => {
  const gate = client.latch(NAME, { count: 2 });
  await gate.countDown(name);
  await gate.reset();
};

export async function runShortCalls(around: MixedSurroundings): Promise<void> {
  const { random, time, stop } = around;
  const repeat = async (programs: readonly Program[]): Promise<void> => {
    while (!stop.aborted) {
      try {
        await random.pick(programs)(around);
      } catch (error) {
        if (!(error instanceof LockdError) || error.code === 'LOCKD_INVALID') throw error;
      }
      await time.sleep(random.between(20, 2000), stop);
    }
  };
  await Promise.all([repeat([lock]), repeat([keyedLock, keyedLock, permit, job, latch])]);
}
