import type { HeldLock, LockClient } from '@lockd/client';

/** Holds one lock of each kind, and one waiting request, so that a test can check that they survive a fault. */
export class LockFixtures {
  readonly #client: LockClient;
  readonly #owner: string;
  readonly #locks: readonly HeldLock[];
  readonly #waiting: Promise<HeldLock>;

  private constructor(client: LockClient, owner: string, locks: readonly HeldLock[], waiting: Promise<HeldLock>) {
    this.#client = client;
    this.#owner = owner;
    this.#locks = locks;
    this.#waiting = waiting;
    // `giveBack` awaits this promise later. Until then, a rejection must not be reported as unhandled.
    waiting.catch(() => {});
  }

  /** Acquires one lock of each kind, runs a `once` job and queues one waiter. All lock names begin with `owner`. */
  static async take(client: LockClient, owner: string): Promise<LockFixtures> {
    const named = (what: string): string => `${owner}:${what}`;
    const plain = await client.acquire(named('plain'), { metadata: { owner } });
    const locks = [
      plain,
      await client.acquire(named('plain'), { reentrant: plain }),
      await client.acquire(named('shared'), { mode: 'shared' }),
      await client.acquire(named('reserved'), { minHold: '10m', lockDelay: '10m' }),
      await client.acquire(named('leased'), { lease: '10m' }),
      await client.acquire(named('bounded'), { maxHold: '1h' }),
      await client.acquireAll([named('a'), named('b'), named('c')]),
      await client.semaphore(named('permits'), { limit: 3 }).acquire(),
    ];
    await client.once(named('once'), { key: 'first', keep: '1d' }, () => undefined);
    return new LockFixtures(client, owner, locks, client.acquire(named('plain'), { wait: '10m' }));
  }

  /** Returns a message for each lock, waiter or `once` completion record that was lost. Empty if all survived. */
  async problems(): Promise<readonly string[]> {
    const problems: string[] = [];
    for (const { name, token, held } of this.#locks) {
      if (!held) problems.push(`${name} was lost`);
      const { holders } = await this.#client.inspect(name);
      if (!holders.some((holder) => holder.token === token)) problems.push(`${name} is not held with token ${token}`);
    }
    if ((await this.#client.inspect(`${this.#owner}:plain`)).waiterCount !== 1) problems.push('nobody waits any more');
    if ((await this.#client.once(`${this.#owner}:once`, { key: 'first', keep: '1d' }, () => undefined)).ran)
      problems.push('work that was done once ran again');
    return problems;
  }

  /** Releases all locks and lets the waiter acquire. Returns the largest earlier token, and the waiter's token. */
  async giveBack(): Promise<readonly [largest: number, last: number]> {
    for (const lock of this.#locks) await lock.release();
    const last = await this.#waiting;
    await last.release();
    await this.#client.close();
    return [Math.max(...this.#locks.map((lock) => lock.token)), last.token];
  }
}
