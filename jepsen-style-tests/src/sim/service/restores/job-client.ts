import { LockdError } from '@lockd/client';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { period } from '../../../periods.ts';
import { connectSimulated } from '../connect-simulated.ts';
import { LoneClient, type LoneContext } from '../lone-client.ts';
import { workloadTime } from '../workload-time.ts';
import type { JobBook } from './job-book.ts';
import type { TokenJudge } from './token-judge.ts';

interface JobContext extends LoneContext {
  readonly endpoints: readonly string[];
  readonly jobs: JobBook;
  readonly tokens: TokenJudge;
  /** The highest index that the log has reached. */
  readonly index: () => number;
}

/** How long the completion of a `once` job is remembered. This is longer than any simulated run. */
const KEEP_MS = 3_600_000;
/**
 * Clients pick each job at random from the completed jobs plus about this many new ones, so that they compete for the
 * same jobs.
 */
const NEW_JOBS = 3;

/** A client that keeps calling `once()`, for new jobs and for completed ones. It is never restarted. */
export class JobClient extends LoneClient<JobContext> {
  protected override async run(process: SimulatedProcess): Promise<void> {
    const { seed, world, counters, jobs, tokens, index } = this.context;
    const chance = Chance.of(seed, `job client ${this.host}`);
    const time = workloadTime(world, process, () => 1);
    const client = await connectSimulated(this.host, process, this.context, chance, { requestTimeout: 60_000 });
    for (let own = 1; !this.isFinished; own += 1) {
      const job = chance.oneIn(3) ? `job ${own} of ${this.host}` : `job ${chance.between(1, jobs.size + NEW_JOBS)}`;
      try {
        const { ran } = await client.once('jobs', { key: job, wait: 5_000, keep: period(KEEP_MS) }, async (lock) => {
          try {
            jobs.runs(this.host, job, lock);
            tokens.told(this.host, lock.token);
          } catch (error) {
            world.fail(error);
          }
          // Some jobs take long, so that they are still running when the cluster is destroyed.
          await time.sleep(chance.oneIn(3) ? chance.between(500, 4_000) : chance.between(1, 200), lock.signal);
        });
        // Record the job as done even if `ran` is false: an earlier run may have completed although its response was
        // lost.
        jobs.done(job, index());
        counters.add(ran ? 'job done' : 'job was done already');
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
        counters.add(`job client refused: ${error.code}`);
      }
      await time.sleep(chance.between(50, 400));
    }
  }
}
