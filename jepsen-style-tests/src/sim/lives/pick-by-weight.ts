import type { Chance } from '@lockd/raft/testing';

/** Weights are whole numbers, and at least one is above 0. */
export function pickByWeight<Item>(chance: Chance, items: readonly Item[], weightOf: (item: Item) => number): Item {
  return chance.pick(items.flatMap((item) => Array.from({ length: weightOf(item) }, () => item)));
}
