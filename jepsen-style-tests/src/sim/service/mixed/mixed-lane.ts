import type { HeldLock, LockClient } from '@lockd/client';
import type { Time } from '../../../clock.ts';
import type { Random } from '../../../random.ts';
import type { WorkerReport } from '../../../workload/messages.ts';
import type { Counters } from '../../world/counters.ts';
import type { FencedAccount } from '../../world/fenced-account.ts';
import type { Belief } from '../belief.ts';
import type { CallSpy } from '../call-spy.ts';
import type { KeyedClaims } from './keyed-claims.ts';
import type { LatchBook } from './latch-book.ts';

export interface MixedSurroundings {
  readonly name: string;
  readonly client: LockClient;
  readonly time: Time;
  readonly random: Random;
  readonly report: (report: WorkerReport) => void;
  readonly stop: AbortSignal;
  readonly counters: Counters;
  readonly latches: LatchBook;
  readonly keyedClaims: KeyedClaims;
  readonly account: FencedAccount;
  readonly spy?: CallSpy;
}

/** The state that one client's programs share, including the locks that the client considers held. */
export class MixedLane {
  readonly beliefs: Set<Belief> = new Set();
  readonly around: MixedSurroundings;

  constructor(around: MixedSurroundings) {
    this.around = around;
  }

  /** Records that the client considers the lock held, so that the simulator checks it against the Raft log. */
  believe(lock: HeldLock): Belief {
    const belief = { owner: `${this.around.name}/${lock.session}/${lock.handle}`, lock };
    this.beliefs.add(belief);
    return belief;
  }

  /** Runs `work` while the lock is recorded as held, then releases the lock. */
  async keep(lock: HeldLock, work: () => Promise<void>): Promise<void> {
    await this.within(lock, async () => {
      try {
        await work();
      } finally {
        await lock.release();
      }
    });
  }

  /** Runs `work` while the lock is recorded as held. The caller releases the lock. */
  async within(lock: HeldLock, work: () => Promise<void>): Promise<void> {
    const belief = this.believe(lock);
    try {
      await work();
    } finally {
      this.beliefs.delete(belief);
    }
  }

  /** Simulates work with a sleep that is usually short. Ends early if the lock is lost or another client wants it. */
  async work(lock: HeldLock): Promise<void> {
    const { random, time, stop } = this.around;
    const ms = random.chance(0.07) ? random.between(300, 3000) : random.between(0, 60);
    await time.sleep(ms, AbortSignal.any([stop, lock.signal, lock.wanted]));
  }
}
