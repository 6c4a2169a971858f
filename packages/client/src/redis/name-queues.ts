import type { RedisPort } from '../api/redis-port.ts';
import { noQuorumError, overloadedError } from '../errors/errors.ts';

/**
 * Keeps the commands on one key in call order, as a Redis connection does. The lockd client already orders
 * conflicting requests, so only a command with several steps starts a queue: one that reads first, or that also goes
 * to Redis during a migration.
 */
export class NameQueues {
  readonly #port: RedisPort;
  /** For each key, a promise that resolves when all its commands have settled. */
  readonly #tails = new Map<string, Promise<unknown>>();
  #waitingCount = 0;

  constructor(port: RedisPort) {
    this.#port = port;
  }

  isEmpty(names: readonly string[]): boolean {
    return this.#tails.size === 0 || !names.some((name) => this.#tails.has(name));
  }

  /** Runs `command` after the earlier ones, or rejects if they take longer than `timeoutMs`. */
  run<Value>(
    names: readonly string[],
    command: () => Promise<Value>,
    timeoutMs: number = this.#port.requestTimeoutMs,
  ): Promise<Value> {
    const earlier = this.isEmpty(names) ? undefined : this.#earlier(names);
    if (earlier !== undefined && this.#waitingCount >= this.#port.maxPending)
      return Promise.reject(
        overloadedError(`${this.#waitingCount} Redis commands wait for earlier ones: raise \`maxPending\``),
      );
    const result = earlier === undefined ? command() : this.#waitForEarlier(earlier, timeoutMs).then(command);
    this.#setTail(names, result, earlier);
    return result;
  }

  /** Makes later commands on these keys also wait for `work`, which was started without queuing. */
  add(names: readonly string[], work: Promise<unknown>): void {
    this.#setTail(names, Promise.all([work, this.#earlier(names)]));
  }

  #earlier(names: readonly string[]): Promise<unknown> {
    return Promise.all(names.flatMap((name) => this.#tails.get(name) ?? []));
  }

  async #waitForEarlier(earlier: Promise<unknown>, timeoutMs: number): Promise<void> {
    this.#waitingCount++;
    try {
      await this.#port.within(timeoutMs, earlier, () =>
        noQuorumError(`an earlier command on this lock had no response within ${timeoutMs} ms`, 'not-applied'),
      );
    } finally {
      this.#waitingCount--;
    }
  }

  #setTail(names: readonly string[], work: Promise<unknown>, earlier?: Promise<unknown>): void {
    const remove = (): void => {
      for (const name of names) if (this.#tails.get(name) === tail) this.#tails.delete(name);
    };
    // A command that times out in the queue fails before the earlier ones have settled. Later ones must still wait.
    const tail = work.then(remove, () => (earlier === undefined ? remove() : earlier.then(remove)));
    for (const name of names) this.#tails.set(name, tail);
  }
}
