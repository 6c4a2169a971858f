import { Chance, type World } from '@lockd/raft/testing';
import type { Counters } from './counters.ts';

/** An initial member of a cluster. */
interface Founder {
  readonly id: string;
  start(): void;
  kill(): void;
  losePower(): void;
}

/** Without faults, a cluster bootstraps within this time, in microseconds. */
const FOUNDING_US = 2_000_000;
/** Logs begin above this index. The checkers keep something for each index, so it is far smaller than in a real cluster. */
const INDEX_MIN = 1_000;

/** How the clusters of one seed bootstrap: with which clocks, which versions and which faults. */
export class Founding {
  readonly #world: World;
  readonly #counters: Counters;
  readonly #chance: Chance;
  readonly #isDisturbed: boolean;
  /** Which nodes can only begin their log at index 1. */
  readonly #isEarly: 'no node' | 'some nodes' | 'all nodes';

  constructor(seed: number, world: World, counters: Counters) {
    this.#world = world;
    this.#counters = counters;
    this.#chance = Chance.of(seed, 'founding');
    this.#isEarly = this.#chance.pick(['no node', 'no node', 'no node', 'some nodes', 'all nodes']);
    this.#isDisturbed = this.#chance.oneIn(2);
  }

  /**
   * Returns the function that gives the node the index at which a log begins, or undefined if the node can only begin at 1. Clocks
   * differ by so little that two founders with an index of their own would have logs that overlap.
   */
  firstIndexOf(id: string): (() => { readonly index: number }) | undefined {
    const chance = this.#chance.split(id);
    if (this.#isEarly === 'all nodes' || (this.#isEarly === 'some nodes' && chance.oneIn(3))) return undefined;
    const skew = chance.below(20);
    return () => {
      this.#counters.add('founder chose where the log begins');
      return { index: INDEX_MIN + Math.floor(this.#world.nowUs / 10_000) + skew };
    };
  }

  /** In half of the seeds, kills some initial members during the bootstrap, and restarts them. */
  disturb(founders: readonly Founder[]): void {
    if (!this.#isDisturbed) return;
    for (const founder of founders) {
      const chance = this.#chance.split(`${founder.id} ends`);
      for (let count = chance.below(4); count > 0; count -= 1) {
        this.#world.in(chance.below(FOUNDING_US), () => {
          this.#counters.add('founder ended while the cluster begins');
          if (chance.oneIn(2)) founder.kill();
          else founder.losePower();
          this.#world.in(chance.below(FOUNDING_US / 4), () => founder.start());
        });
      }
    }
  }
}
