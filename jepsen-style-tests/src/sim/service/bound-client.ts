import { LockdError } from '@lockd/client';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { connectSimulated } from './connect-simulated.ts';
import { LoneClient, type LoneContext } from './lone-client.ts';
import { workloadTime } from './workload-time.ts';

interface BoundContext extends LoneContext {
  readonly endpoints: readonly string[];
}

/**
 * A client whose locks end with its connection (`onDisconnect: 'release'`). The lease promises do not hold for such
 * locks, so there is no history of them. The client closes its connection in order or breaks it. It also lists names
 * and inspects locks.
 */
export class BoundClient extends LoneClient<BoundContext> {
  protected override async run(process: SimulatedProcess): Promise<void> {
    const { seed, world, counters, internet, endpoints } = this.context;
    const chance = Chance.of(seed, `bound client ${this.host}`);
    const time = workloadTime(world, process, () => 1);
    while (!this.isFinished) {
      try {
        const client = await connectSimulated(this.host, process, this.context, chance, {
          requestTimeout: 3000,
          onDisconnect: 'release',
        });
        for (let step = chance.between(1, 6); step > 0; step -= 1) {
          await client.acquire(`bound:${chance.between(1, 2)}`, { wait: chance.between(0, 3000) }).then(
            async (lock) => {
              await time.sleep(chance.between(10, 800), lock.signal);
              // Otherwise the lock ends with the connection or the session.
              if (chance.oneIn(2)) await lock.release();
            },
            () => undefined,
          );
          const names = await client.list('', { limit: 5 });
          const first = names[0];
          if (first !== undefined) await client.inspect(first.name);
          counters.add('lists answered');
        }
        // That frees the locks at once, and the client opens a new session.
        if (chance.oneIn(2)) for (const endpoint of endpoints) internet.reset(this.host, endpoint.replace('ws://', ''));
        await client.close();
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
      }
      await time.sleep(chance.between(200, 2_000));
    }
  }
}
