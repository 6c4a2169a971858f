import { type HeldLock, LockdError } from '@lockd/client';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { period } from '../../periods.ts';
import { connectSimulated } from '../service/connect-simulated.ts';
import { LoneClient, type LoneContext } from '../service/lone-client.ts';
import type { JobBook } from '../service/restores/job-book.ts';
import type { OneHistory } from '../service/restores/one-history.ts';
import { workloadTime } from '../service/workload-time.ts';
import { Violation } from '../world/violation.ts';
import type { Judge } from './judge.ts';

export interface ClientContext extends LoneContext {
  /** The current value of `LOCKD_ENDPOINTS`. */
  readonly currentEndpoints: () => readonly string[];
  readonly allEndpoints: readonly string[];
  readonly scrapRivalFounders: () => boolean;
  readonly judge: Judge;
  readonly history: OneHistory;
  readonly jobs: JobBook;
}

const ANCHOR = 'anchor';
/** Longer than any outage that a life may have, so that nothing excuses the loss of the lock. */
const ANCHOR_TTL_MS = 300_000;
const TIMEOUT_MS = 2_500;
const KEEP_MS = 3_600_000;

/** Acquires one lock as soon as the cluster serves, and holds it for the whole life. */
export class AnchorClient extends LoneClient<ClientContext> {
  #lock: HeldLock | undefined;

  get isHolding(): boolean {
    return this.#lock !== undefined;
  }

  /** Resolves once the cluster has confirmed that this client has the lock, or has had it until now. */
  async release(): Promise<void> {
    await this.#lock?.release();
  }

  protected override async run(process: SimulatedProcess): Promise<void> {
    try {
      await this.#hold(process);
    } catch (error) {
      // A new client refuses endpoints of two clusters. That is correct only while a rival founder runs.
      const namesTwo = error instanceof LockdError && error.message.includes('belong to two clusters');
      if (!namesTwo || !this.context.scrapRivalFounders()) throw error;
      await this.#hold(process);
    }
  }

  async #hold(process: SimulatedProcess): Promise<void> {
    const { seed, world, judge, currentEndpoints, allEndpoints } = this.context;
    // It keeps its connection for the whole life, so it lists every address that a member may get.
    const endpoints = [...new Set([...currentEndpoints(), ...allEndpoints])];
    const context = { ...this.context, endpoints, ttlMs: ANCHOR_TTL_MS };
    const timeouts = { connectTimeout: ANCHOR_TTL_MS, requestTimeout: ANCHOR_TTL_MS };
    const client = await connectSimulated(this.host, process, context, Chance.of(seed, this.host), timeouts);
    const lock = await client.acquire(ANCHOR);
    judge.watch(lock);
    this.#lock = lock;
    lock.signal.addEventListener('abort', () => {
      if (lock.state === 'lost') world.fail(new Violation('held locks survive', String(lock.signal.reason)));
    });
  }
}

/**
 * Competes for a lock and for jobs. It is often restarted with the current endpoints, and accepts whichever leader
 * answers there.
 */
export class WorkerClient extends LoneClient<ClientContext> {
  /** When it last got the lock. */
  servedUs = -1;

  protected override async run(process: SimulatedProcess): Promise<void> {
    const { seed, world, counters, judge, history, jobs, currentEndpoints } = this.context;
    const chance = Chance.of(seed, this.host);
    const time = workloadTime(world, process, () => 1);
    const timeouts = { connectTimeout: TIMEOUT_MS, requestTimeout: TIMEOUT_MS };
    const expected = (error: unknown): undefined => {
      if (!(error instanceof LockdError)) throw error;
    };
    while (!this.isFinished) {
      const listed = currentEndpoints();
      const context = { ...this.context, endpoints: chance.sample(listed, listed.length) };
      const client = await connectSimulated(this.host, process, context, chance, timeouts).catch(expected);
      const work = async (): Promise<void> => {
        for (let rounds = chance.between(1, 4); client !== undefined && rounds > 0; rounds -= 1) {
          await client.withLock('payroll', { wait: TIMEOUT_MS }, async (lock) => {
            judge.watch(lock);
            history.granted(this.host, lock);
            this.servedUs = world.nowUs;
            counters.add('lock granted');
            await time.sleep(chance.between(200, 2_000), lock.signal);
          });
          const job = `job ${chance.between(1, jobs.size + 2)}`;
          const options = { key: job, wait: TIMEOUT_MS, keep: period(KEEP_MS) };
          const { ran } = await client.once('jobs', options, (lock) => jobs.runs(this.host, job, lock));
          jobs.done(job, judge.truth.index);
          counters.add(ran ? 'job done' : 'job was done already');
        }
      };
      await work().catch(expected);
      await client?.close();
      await time.sleep(chance.between(10, 1_000));
    }
  }
}
