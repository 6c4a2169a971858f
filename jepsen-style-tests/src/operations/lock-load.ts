import { connect, type HeldLock, type LockClient } from '@lockd/client';
import { monotonicNs, sleep } from '../clock.ts';
import { GrantLedger } from './grant-ledger.ts';

const WORKERS = 16;
/** The interval at which the load acquires one more lock that it holds until the end of the test. */
const KEEP_EVERY_MS = 20;

/**
 * Generates load with workers that acquire and release locks. One more client keeps acquiring locks without releasing
 * them, and all of those must still be held at the end.
 */
export class LockLoad {
  readonly ledger: GrantLedger = new GrantLedger();
  readonly kept: HeldLock[] = [];
  /** The longest pause between responses since the last call of `lap()`. The next field has the slowest operation. */
  #longestGapNs = 0;
  #longestOperationNs = 0;
  #lastAnswerNs = monotonicNs();
  readonly #clients: readonly LockClient[];
  readonly #running: Promise<unknown>;
  #isStopped = false;

  /** The last of `clients` acquires the locks that are held until the end. The workers share the other clients. */
  constructor(clients: readonly LockClient[]) {
    this.#clients = clients;
    const workers = Array.from({ length: WORKERS }, (_, worker) =>
      this.#work(`w${worker}`, clients[worker % (clients.length - 1)] as LockClient, `load:${worker % 8}`),
    );
    this.#running = Promise.all([...workers, this.#keep(clients[clients.length - 1] as LockClient)]);
    this.#running.catch(() => {});
  }

  static async start(endpoints: readonly string[]): Promise<LockLoad> {
    const clients = await Promise.all(
      Array.from({ length: 5 }, () => connect({ endpoints: [...endpoints], sessionTtl: '60s' })),
    );
    return new LockLoad(clients);
  }

  /** Returns the longest pause and the slowest operation since the previous call, in milliseconds, and resets both. */
  lap(): { readonly gapMs: number; readonly operationMs: number } {
    const gapNs = Math.max(this.#longestGapNs, monotonicNs() - this.#lastAnswerNs);
    const result = { gapMs: gapNs / 1e6, operationMs: this.#longestOperationNs / 1e6 };
    this.#longestGapNs = 0;
    this.#longestOperationNs = 0;
    this.#lastAnswerNs = monotonicNs();
    return result;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /**
   * Checks that no acknowledged lock was lost and no fencing token decreased, closes the clients, and returns the
   * problems.
   */
  async judge(endpoints: readonly string[]): Promise<readonly string[]> {
    const problems = [...this.ledger.violations];
    const reader = await connect({ endpoints: [...endpoints] });
    for (const lock of this.kept) {
      const { holders } = await reader.inspect(lock.name);
      const tokens = holders.map(({ token }) => token);
      if (!lock.held) problems.push(`${lock.name} (token ${lock.token}) is lost to its holder`);
      if (tokens.length !== 1 || tokens[0] !== lock.token)
        problems.push(`${lock.name} was granted with token ${lock.token}; now it has [${tokens.join()}]`);
    }
    const largest = Math.max(this.ledger.largestToken, ...this.kept.map(({ token }) => token));
    const later = await reader.acquire('operations:later');
    if (later.token <= largest) problems.push(`a token went back: ${later.token} after ${largest}`);
    await Promise.all([...this.#clients, reader].map((client) => client.close()));
    return problems;
  }

  async #work(owner: string, client: LockClient, name: string): Promise<void> {
    while (!this.#isStopped) {
      const startNs = monotonicNs();
      const lock = await client.acquire(name, { wait: '60s' });
      this.#answered(startNs);
      await this.ledger.hold(name, owner, lock.token);
      const releaseNs = monotonicNs();
      await lock.release();
      this.#answered(releaseNs);
    }
  }

  async #keep(client: LockClient): Promise<void> {
    while (!this.#isStopped) {
      this.kept.push(await client.acquire(`kept:${this.kept.length}`, { wait: '60s' }));
      await sleep(KEEP_EVERY_MS);
    }
  }

  #answered(startNs: number): void {
    const nowNs = monotonicNs();
    this.#longestGapNs = Math.max(this.#longestGapNs, nowNs - this.#lastAnswerNs);
    this.#longestOperationNs = Math.max(this.#longestOperationNs, nowNs - startNs);
    this.#lastAnswerNs = nowNs;
  }
}
