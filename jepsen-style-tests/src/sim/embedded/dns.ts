import type { Chance, World } from '@lockd/raft/testing';
import type { Counters } from '../world/counters.ts';

/** Simulates the records of one DNS name, including stale caches and failed lookups. */
export class Dns {
  readonly #world: World;
  readonly #chance: Chance;
  readonly #counters: Counters;
  /** Every set of records that the name has had, oldest first. */
  readonly #versions: { readonly sinceUs: number; readonly clients: readonly string[] }[] = [];
  readonly #maxAgeUs: number;
  readonly #faultsPerMille: number;
  #frozen: { readonly clients: readonly string[]; readonly untilUs: number } | undefined;
  /** If set, the simulated instances use the fixed address list that this function returns, instead of DNS. */
  list: (() => readonly string[]) | undefined;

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

  get current(): readonly string[] {
    return this.list?.() ?? this.#versions.at(-1)?.clients ?? [];
  }

  /** Makes resolvers return the current records for the next `ms`, even if the records change. */
  freeze(ms: number): void {
    this.#frozen = { clients: this.current, untilUs: this.#world.nowUs + 1000 * ms };
  }

  /** Returns a complete answer, which may be stale. */
  cached(): readonly string[] {
    if (this.#frozen !== undefined && this.#world.nowUs < this.#frozen.untilUs) return this.#frozen.clients;
    const atUs = this.#world.nowUs - this.#chance.below(this.#maxAgeUs + 1);
    const version = this.#versions.findLast(({ sinceUs }) => sinceUs <= atUs);
    if (version !== this.#versions.at(-1)) this.#counters.add('DNS answer: stale');
    return version?.clients ?? [];
  }

  /** Simulates a DNS lookup with faults: the answer may be stale, partial or empty, or the call throws SERVFAIL. */
  resolve(): readonly string[] {
    if (this.list !== undefined) return this.list();
    const clients = this.cached();
    if (!this.#chance.perMille(this.#faultsPerMille)) return clients;
    const fault = this.#chance.pick(['partial', 'partial', 'empty', 'error']);
    this.#counters.add(`DNS answer: ${fault}`);
    if (fault === 'error') throw new Error('SERVFAIL');
    return fault === 'empty' ? [] : clients.filter(() => this.#chance.oneIn(2));
  }
}
