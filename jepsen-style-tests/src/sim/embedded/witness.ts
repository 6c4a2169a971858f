import { connect, type HeldLock, type LockClient, LockdError, type Transport } from '@lockd/client';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { ClientClock, clientRandom, simulatedTransport } from 'lockd/service';
import { LoneClient, type LoneContext } from '../service/lone-client.ts';
import { workloadTime } from '../service/workload-time.ts';
import type { History } from './history.ts';

const LOAD_BALANCER = 'ws://service:7101';
/**
 * The pause between two test acquires. They are most of the simulated load, so they are frequent only while their
 * latency is checked.
 */
const PROBE_INTERVAL_MS = { measuring: 200, otherwise: 1500 };

interface WitnessContext extends LoneContext {
  /** Returns the client URLs of the running instances. */
  readonly instances: () => readonly string[];
  readonly history: History | undefined;
}

/** A client that no fault affects. It holds one lock throughout, and measures how long it takes to acquire another. */
export class Witness extends LoneClient<WitnessContext> {
  /**
   * The lock that the client holds throughout, to check that held locks survive. It is acquired again if it is lost.
   */
  anchor: HeldLock | undefined;
  /** The longest time that an acquire and release has taken since the scenario reset this field. */
  longestMs = 0;
  grants = 0;
  isMeasuring = false;
  /** The `wait` of the test acquires. */
  waitMs = 1000;
  #client: LockClient | undefined;
  #sessions = 0;

  /**
   * Replaces the SDK client with a new one that uses new lock names. The old names may stay locked until the old
   * client's session expires.
   */
  reconnect(): void {
    this.finish();
    this.#sessions += 1;
    this.#client = undefined;
    this.anchor = undefined;
    this.start();
  }

  protected override async run(process: SimulatedProcess): Promise<void> {
    const { seed, world, ttlMs, history } = this.context;
    const chance = Chance.of(seed, `witness ${this.#sessions}`);
    const time = workloadTime(world, process, () => 1);
    while (process.isAlive) {
      const startedUs = world.nowUs;
      try {
        this.#client ??= await connect({
          endpoints: [LOAD_BALANCER],
          transport: this.#transport(process, chance),
          clock: new ClientClock(world, process),
          random: clientRandom(chance),
          sessionTtl: ttlMs,
        });
        if (this.anchor?.held !== true)
          this.anchor = await this.#client.acquire(`anchor ${this.#sessions}`, { wait: 1000 });
        history?.granted(this.host, this.anchor);
        const lock = await this.#client.acquire(`probe ${this.#sessions}`, { wait: this.waitMs });
        this.grants += 1;
        await lock.release();
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
      }
      this.longestMs = Math.max(this.longestMs, Math.round((world.nowUs - startedUs) / 1000));
      await time.sleep(this.isMeasuring ? PROBE_INTERVAL_MS.measuring : PROBE_INTERVAL_MS.otherwise);
    }
  }

  #transport(process: SimulatedProcess, chance: Chance): Transport {
    const { internet, instances } = this.context;
    const direct = simulatedTransport(internet, { host: this.host, process, usesPromises: true }, ['lockd.v1.msgpack']);
    const pick = (): string => (instances().length === 0 ? LOAD_BALANCER : chance.pick(instances()));
    return { open: (endpoint, handler) => direct.open(endpoint === LOAD_BALANCER ? pick() : endpoint, handler) };
  }
}
