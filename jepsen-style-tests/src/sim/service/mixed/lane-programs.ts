/**
 * Handwritten SDK programs that simulated clients run beside the generated ones. Their correct outcome is known in
 * advance.
 */

import { type HeldLock, LockdError } from '@lockd/client';
import { period } from '../../../periods.ts';
import { DEPOSIT_PATHS, deposit } from '../../world/fenced-account.ts';
import { Violation } from '../../world/violation.ts';
import type { MixedLane } from './mixed-lane.ts';

type Program = (lane: MixedLane) => Promise<void>;
type NamedProgram = readonly [what: string, program: Program];

/** Lock names that are always acquired in this order, so waiting for them never deadlocks. */
const NAMES = ['mixed:1', 'mixed:2', 'mixed:3', 'mixed:4'] as const;
/** Lock names that are acquired in any order, so that deadlocks occur. */
const RING = ['ring:1', 'ring:2', 'ring:3'] as const;

/** The cluster breaks a deadlock after this time. That may be a twelfth sooner if a node's clock runs fast. */
const DEADLOCK_MS = 3000;
const SOONEST_DEADLOCK_MS = (DEADLOCK_MS * 11) / 12;
/** A wait timeout so long that only deadlock detection can end a deadlocked wait. */
const ENDLESS_MS = 3_600_000;
const KEEP_MS = 3_600_000;

/** Acquires nested locks, always in the same order. */
const inOrder: Program = (lane) => nest(lane, 0);

async function nest(lane: MixedLane, from: number): Promise<void> {
  const { client, random } = lane.around;
  const at = random.between(from, Math.min(from + 1, NAMES.length - 1));
  const name = NAMES[at] as string;
  const rest = NAMES.slice(at);
  const body = (lock: HeldLock): Promise<void> =>
    lane.within(lock, async () => {
      await lane.work(lock);
      const next = at + lock.names.length;
      if (next < NAMES.length && random.chance(0.8)) await nest(lane, next);
    });
  const wait = { wait: random.between(500, 8000) };
  const kind = random.between(1, 6);
  if (kind === 1) await client.semaphore(name, { limit: 2 }).withPermit(body, wait);
  else if (kind === 2 && rest.length > 1) {
    const lock = await client.acquireAll(rest, wait);
    await lane.keep(lock, () => lane.work(lock));
  } else await client.withLock(name, { ...wait, ...(kind === 3 ? { mode: 'shared' } : {}) }, body);
}

/** Acquires two nested locks in random order. If that deadlocks, one of the requests fails with `LOCKD_DEADLOCK`. */
const inAnyOrder: Program = async (lane) => {
  const { client, random, time, counters } = lane.around;
  const [first, second] = random.shuffle(RING) as [string, string];
  await client.withLock(first, { wait: random.between(500, 8000) }, (lock) =>
    lane.within(lock, async () => {
      await time.sleep(random.between(0, 500), lock.signal);
      const sinceNs = time.nowNs();
      try {
        await client.withLock(second, { wait: ENDLESS_MS }, (inner) => lane.within(inner, () => lane.work(inner)));
      } catch (error) {
        if (!(error instanceof LockdError && error.code === 'LOCKD_DEADLOCK')) throw error;
        const waitedMs = (time.nowNs() - sinceNs) / 1e6;
        if (waitedMs < SOONEST_DEADLOCK_MS)
          throw new Violation('deadlocks', `a wait for ${second} was refused as a deadlock after ${waitedMs} ms`);
        counters.add('mixed: deadlock broken');
      }
    }),
  );
};

/**
 * Tests that downgrading a re-entrant acquire admits no readers while the outer acquire is still exclusive. Each call
 * randomly plays the writer that does this, or a reader.
 */
const innerDowngrade: Program = async (lane) => {
  const { client, random } = lane.around;
  const isReader = random.chance(0.5);
  const lock = await client.acquire(NAMES[0], { wait: 5000, mode: isReader ? 'shared' : 'exclusive' });
  await lane.keep(lock, async () => {
    await lane.work(lock);
    if (isReader) return;
    const inner = await client.acquire(NAMES[0], { wait: 2000, reentrant: lock });
    await lane.keep(inner, async () => {
      try {
        await inner.downgrade();
      } finally {
        await lane.work(inner);
      }
    });
  });
};

/** Runs a `once` job whose key all clients share, under a lock that generated steps sometimes steal. */
const once: Program = async (lane) => {
  const { client, time, report } = lane.around;
  const key = `mixed job ${Math.floor(time.nowNs() / 2e9)}`;
  let start: number | undefined;
  let isCompleted = false;
  try {
    const result = await client.once('a', { key, wait: 8000, keep: period(KEEP_MS) }, (lock) => {
      start = time.nowNs();
      return lane.within(lock, () => lane.work(lock));
    });
    isCompleted = result.ran;
  } finally {
    const end = time.nowNs();
    if (start !== undefined) report({ type: 'once', key, start, end, completed: isCompleted ? end : null });
  }
};

/** Deposits into the fenced account. Some holders work past their lease, and some steal the lock. */
const fencedDeposit: Program = async (lane) => {
  const { client, random, time, stop, account } = lane.around;
  await deposit(client, account, {
    path: random.pick(DEPOSIT_PATHS),
    options: { wait: 4000, ...random.pick([{}, {}, { lease: 600 }, { maxHold: 600 }, { steal: true }]) },
    work: (lock) => lane.within(lock, () => time.sleep(random.pick([0, 20, 200, 1500]), stop)),
  });
};

export const ACCOUNT_PROGRAM: NamedProgram = ['deposit', fencedDeposit];

export const RING_PROGRAM: NamedProgram = ['names in any order', inAnyOrder];

export const PROGRAMS: readonly NamedProgram[] = [
  ['names in order', inOrder],
  ['downgrade in a re-entry', innerDowngrade],
  ['once', once],
];
