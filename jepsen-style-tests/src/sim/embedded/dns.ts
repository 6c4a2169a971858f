import type { Chance, World } from '@lockd/raft/testing';
import type { Counters } from '../world/counters.ts';

/** The records of one DNS name, as resolvers with caches and faults return them. */
export class Dns {
  readonly #world: World;
  readonly #chance: Chance;
  readonly #counters: Counters;
  /** Every set of records that the name has had, oldest first. */
  readonly #versions: { readonly sinceUs: number; readonly clients: readonly string[] }[] = [];
  readonly #maxAgeUs: number;
  readonly #faultsPerMille: number;

  constructor(world: World, chance: Chance, counters: Counters) {
    this.#world = world;
    this.#chance = chance;
    this.#counters = counters;
    this.#maxAgeUs = chance.pick([0, 1_000_000, 5_000_000]);
    this.#faultsPerMille = chance.pick([0, 100, 400]);
  }

  publish(clients: readonly string[]): void {
    this.#versions.push({ sinceUs: this.#world.nowUs, clients });
  }

  /** Returns a complete answer, which may be stale. */
  cached(): readonly string[] {
    const atUs = this.#world.nowUs - this.#chance.below(this.#maxAgeUs + 1);
    const version = this.#versions.findLast(({ sinceUs }) => sinceUs <= atUs);
    if (version !== this.#versions.at(-1)) this.#counters.add('DNS answer: stale');
    return version?.clients ?? [];
  }

  /** Returns an answer that may also be partial or empty, or throws. */
  resolve(): readonly string[] {
    const clients = this.cached();
    if (!this.#chance.perMille(this.#faultsPerMille)) return clients;
    const fault = this.#chance.pick(['partial', 'partial', 'empty', 'error']);
    this.#counters.add(`DNS answer: ${fault}`);
    if (fault === 'error') throw new Error('SERVFAIL');
    return fault === 'empty' ? [] : clients.filter(() => this.#chance.oneIn(2));
  }
}
