import { seededRandom } from './seeded-random.ts';

/**
 * A stream of random integers for one part of a simulation. The master seed is split by name, so that extra draws by a
 * fault do not change the network or the workload. It uses only integer arithmetic, so it is the same on every machine.
 */
export class Chance {
  /** Returns a whole number in [0, bound), uniformly distributed. */
  readonly below: (bound: number) => number;
  readonly #seed: number;

  private constructor(seed: number) {
    this.#seed = seed;
    this.below = seededRandom(seed);
  }

  static of(seed: number, concern: string): Chance {
    // Mix in the seed's upper 32 bits too, so that seeds above 2^32 do not repeat those below.
    return new Chance(
      mix(Math.imul((seed >>> 0) ^ 0x9e3779b9, 0x85ebca6b) ^ Math.floor(seed / 0x1_0000_0000), concern),
    );
  }

  /**
   * Returns an independent stream for a sub-part, such as one node or one fault. It draws nothing from this stream, so
   * one part's draws, or its absence, do not affect the others.
   */
  split(part: string): Chance {
    return new Chance(mix(Math.imul(this.#seed ^ 0x9e3779b9, 0x85ebca6b), part));
  }

  /** Returns a whole number from `low` to `high`, both included. */
  between(low: number, high: number): number {
    return low + this.below(high - low + 1);
  }

  perMille(share: number): boolean {
    return this.below(1000) < share;
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  /** One of `items`, which must not be empty. */
  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] as Item;
  }

  /** Returns `count` of the items, in random order. */
  sample<Item>(items: readonly Item[], count: number): Item[] {
    const left = [...items];
    const taken: Item[] = [];
    while (taken.length < count && left.length > 0) taken.push(...left.splice(this.below(left.length), 1));
    return taken;
  }
}

function mix(start: number, name: string): number {
  let hash = start;
  for (let at = 0; at < name.length; at += 1) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
    hash ^= hash >>> 15;
  }
  return Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35) >>> 0;
}
