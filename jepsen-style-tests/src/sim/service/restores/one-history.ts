import type { HeldLock } from '@lockd/client';
import type { World } from '@lockd/raft/testing';
import type { Counters } from '../../world/counters.ts';
import { Violation } from '../../world/violation.ts';

/** The cases in `docs/reference/guarantees.md` in which two clusters may grant one lock. */
export type KnownLimit = 'the other cluster is unreachable' | 'the real cluster has not reached the empty node yet';

/** Checks the grants of one lock name as one history, whichever cluster made them. */
export class OneHistory {
  readonly #world: World;
  readonly #counters: Counters;
  readonly #ttlUs: number;
  #holders: { readonly client: string; readonly lock: HeldLock }[] = [];
  #highestToken = 0;
  #limit: { readonly name: KnownLimit; untilUs: number } | undefined;
  #grants = 0;

  constructor(world: World, counters: Counters, ttlMs: number) {
    this.#world = world;
    this.#counters = counters;
    this.#ttlUs = 1000 * ttlMs;
  }

  get grants(): number {
    return this.#grants;
  }

  /**
   * Runs `during`, a situation in which two clusters are documented to be able to grant the same lock. Two holders are
   * no violation meanwhile, nor for one session TTL afterwards.
   */
  async within(name: KnownLimit, during: () => Promise<void>): Promise<void> {
    const limit = { name, untilUs: Number.POSITIVE_INFINITY };
    this.#limit = limit;
    await during();
    limit.untilUs = this.#world.nowUs + this.#ttlUs;
    await this.#world.run(limit.untilUs);
  }

  granted(client: string, lock: HeldLock): void {
    if (!lock.held) return;
    this.#grants += 1;
    this.#holders = [...this.#holders.filter((holder) => holder.lock.held), { client, lock }];
    const limit = this.#limit;
    if (limit !== undefined && this.#world.nowUs < limit.untilUs) {
      if (this.#holders.length > 1) this.#counters.add(`two holders while ${limit.name}`);
      return;
    }
    if (this.#holders.length > 1) {
      const holders = this.#holders.map((holder) => `${holder.client} (token ${holder.lock.token})`);
      throw new Violation('two holders', `${holders.join(' and ')} hold ${lock.name}`);
    }
    if (lock.token <= this.#highestToken)
      throw new Violation('a token went back', `${client} is given token ${lock.token} after ${this.#highestToken}`);
    this.#highestToken = lock.token;
  }
}
