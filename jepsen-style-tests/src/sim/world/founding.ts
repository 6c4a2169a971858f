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
/**
 * Simulated logs begin above this index. It is far smaller than in a real cluster, because the checkers use arrays
 * indexed by log index.
 */
const INDEX_MIN = 1_000;

/** Chooses the clock skew, the options and the faults with which a run's cluster bootstraps. */
export class Founding {
  readonly #world: World;
  readonly #counters: Counters;
  readonly #chance: Chance;
  readonly #isDisturbed: boolean;
  /** Which nodes lack the option `firstIndex`, and so can only begin their log at index 1. */
  readonly #isEarly: 'no node' | 'some nodes' | 'all nodes';

  constructor(seed: number, world: World, counters: Counters) {
    this.#world = world;
    this.#counters = counters;
    this.#chance = Chance.of(seed, 'founding');
    this.#isEarly = this.#chance.pick(['no node', 'no node', 'no node', 'some nodes', 'all nodes']);
    this.#isDisturbed = this.#chance.oneIn(2);
  }

  /**
   * Returns a function that derives a new log's first index from the node's clock, or undefined for a node without
   * that option, whose log always begins at 1. The clock skew is small on purpose, so that a bug that lets two nodes
   * choose different first indexes produces overlapping logs.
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
