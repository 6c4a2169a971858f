import { type ConnectOptions, type LockClient, LockdError } from '@lockd/client';
import { connectFor, type EmbedCall } from '@lockd/client/for-embed';
import type { Chance, SimulatedProcess } from '@lockd/raft/testing';
import { ClientClock, clientRandom } from 'lockd/service';
import type { Stage } from './stage.ts';

const INTERVAL_MS = { min: 1500, max: 2500 };

/** A client with default timeouts. It holds one lock throughout, and takes a free one again and again. */
export class Workload {
  isActive = true;
  hasLostLock = false;
  grantedMs = Number.NEGATIVE_INFINITY;
  /** The longest wait for a free lock after the first, including failed calls. It is complete after `stop`. */
  pauseMs = 0;
  readonly #stage: Stage;
  readonly #host: string;
  readonly #clock: ClientClock;
  readonly #chance: Chance;
  #client: LockClient | undefined;
  #waitingSinceMs: number | undefined;
  #isHolding = false;
  #names = 0;

  constructor(stage: Stage, host: string, process: SimulatedProcess, chance: Chance) {
    this.#stage = stage;
    this.#host = host;
    this.#clock = new ClientClock(stage.context.world, process);
    this.#chance = chance;
  }

  async start(target: ConnectOptions, call?: EmbedCall): Promise<LockClient> {
    const simulated = { clock: this.#clock, random: clientRandom(this.#chance.split('sdk')) };
    const client = await connectFor(call, { ...target, ...simulated, background: true, trackHolding: false });
    this.#client = client;
    this.#stage.after(0, () => this.#work(client));
    return client;
  }

  /** Ends the measurement. What happens to a client after it was closed, killed or cut off does not count. */
  stop(): void {
    this.#endWait();
    this.isActive = false;
  }

  /** Takes and releases a free lock. */
  async probe(): Promise<void> {
    if (!this.isActive || !this.#isHolding) return;
    this.#waitingSinceMs ??= this.#stage.nowMs;
    const lock = await this.#client?.acquire(this.#newName()).catch(this.#onError);
    if (lock === undefined) return;
    this.#endWait();
    this.grantedMs = this.#stage.nowMs;
    // Waiting for the release would hide a pause that begins now.
    void lock.release().catch(this.#onError);
  }

  async #work(client: LockClient): Promise<void> {
    while (this.isActive) {
      if (this.#isHolding) await this.probe();
      else this.#isHolding = await this.#hold(client);
      const intervalMs = this.#chance.between(INTERVAL_MS.min, INTERVAL_MS.max);
      await new Promise<void>((resolve) => this.#clock.after(intervalMs, resolve));
    }
  }

  async #hold(client: LockClient): Promise<boolean> {
    const lock = await client.acquire(this.#newName()).catch(this.#onError);
    if (lock === undefined) return false;
    this.grantedMs = this.#stage.nowMs;
    lock.signal.addEventListener('abort', () => {
      if (!this.isActive) return;
      this.hasLostLock = true;
      this.#stage.log(this.#host, 'loses its lock');
    });
    return true;
  }

  #newName(): string {
    return `${this.#host} ${this.#stage.nowMs} ${++this.#names}`;
  }

  #endWait(): void {
    const waitedMs = this.#stage.nowMs - (this.#waitingSinceMs ?? this.#stage.nowMs);
    this.#waitingSinceMs = undefined;
    if (!this.isActive || waitedMs <= this.pauseMs) return;
    this.pauseMs = waitedMs;
    this.#stage.log(this.#host, `has waited ${waitedMs} ms`);
  }

  readonly #onError = (error: unknown): undefined => {
    if (!(error instanceof LockdError)) throw error;
    this.#stage.log(this.#host, error.message);
  };
}
