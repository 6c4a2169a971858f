import { type LockClient, LockdError } from '@lockd/client';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { connectSimulated } from '../connect-simulated.ts';
import { LoneClient, type LoneContext } from '../lone-client.ts';
import { workloadTime } from '../workload-time.ts';
import type { OneHistory } from './one-history.ts';

interface HolderContext extends LoneContext {
  readonly endpoints: readonly string[];
  readonly history: OneHistory;
}

const TIMEOUT_MS = 1_500;

/**
 * A client that competes for one lock. It often reconnects as a new client, which accepts whichever cluster answers at
 * its endpoints.
 */
export class HolderClient extends LoneClient<HolderContext> {
  protected override async run(process: SimulatedProcess): Promise<void> {
    const { seed, world, history, ttlMs } = this.context;
    const chance = Chance.of(seed, `holder ${this.host}`);
    const time = workloadTime(world, process, () => 1);
    const timeouts = { connectTimeout: TIMEOUT_MS, requestTimeout: TIMEOUT_MS };
    while (!this.isFinished) {
      let client: LockClient | undefined;
      try {
        client = await connectSimulated(this.host, process, this.context, chance, timeouts);
        for (let rounds = chance.between(1, 4); rounds > 0; rounds -= 1) {
          const lock = await client.acquire('payroll', { wait: TIMEOUT_MS });
          history.granted(this.host, lock);
          await time.sleep(chance.between(50, chance.oneIn(4) ? 2 * ttlMs : 500), lock.signal);
          await lock.release();
        }
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
      }
      await client?.close();
      await time.sleep(chance.between(10, 300));
    }
  }
}
