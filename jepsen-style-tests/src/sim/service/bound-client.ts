import { LockdError } from '@lockd/client';
import { TYPE } from '@lockd/client/protocol';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { connectSimulated } from './connect-simulated.ts';
import { LoneClient, type LoneContext } from './lone-client.ts';
import { RawLink } from './raw-link.ts';
import { workloadTime } from './workload-time.ts';

interface BoundContext extends LoneContext {
  readonly endpoints: readonly string[];
}

/**
 * A simulated client whose locks end with its connection (`onDisconnect: 'release'`). The lease guarantees do not apply
 * to such locks, so they are not recorded in the history. The client closes its connection gracefully or resets it. It
 * also lists and inspects locks, and an operator sometimes ends its session.
 */
export class BoundClient extends LoneClient<BoundContext> {
  protected override async run(process: SimulatedProcess): Promise<void> {
    const { seed, world, counters, internet, endpoints } = this.context;
    const chance = Chance.of(seed, `bound client ${this.host}`);
    const operator = Chance.of(seed, `operator of ${this.host}`);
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
              if (operator.oneIn(8)) void this.#endSession(process, operator.pick(endpoints), lock.session);
              await time.sleep(chance.between(10, 800), lock.signal);
              // Release only half of the locks. The others end with the connection or the session.
              if (chance.oneIn(2)) await lock.release();
            },
            () => undefined,
          );
          const names = await client.list('', { limit: 5 });
          const first = names[0];
          if (first !== undefined) await client.inspect(first.name);
          counters.add('lists answered');
        }
        // Sometimes reset the connections, which frees the locks at once and makes the client open a new session.
        if (chance.oneIn(2)) for (const endpoint of endpoints) internet.reset(this.host, endpoint.replace('ws://', ''));
        await client.close();
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
      }
      await time.sleep(chance.between(200, 2_000));
    }
  }

  async #endSession(process: SimulatedProcess, endpoint: string, session: number): Promise<void> {
    const { world, internet, counters } = this.context;
    const link = new RawLink(world, internet, process, { host: this.host, node: endpoint.replace('ws://', '') });
    if (await link.isWelcome()) {
      const reply = await link.request(['end-session', 1, session, null], 'result', 'error');
      if (reply?.[TYPE] === 'result') counters.add('sessions ended by an operator');
      link.send(['sessions', 2, 10], ['top', 3, '', 'wait', 10]);
      await link.request(['history', 4, 'bound:1', null, null, 10], 'result', 'error');
    }
    link.close();
  }
}
