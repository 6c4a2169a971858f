import { seededRandom } from '../../../src/testing/seeded-random.ts';

const random = seededRandom(Number(process.env['FC_SEED'] ?? 1) >>> 0);

/**
 * Picks one item from each of `count` equal parts of the list, using the run's seed, so that each run tests other
 * items. `FC_RUNS` overrides `count`, up to the whole list.
 */
export function sample<Item>(items: readonly Item[], count: number): readonly Item[] {
  const parts = Math.min(items.length, Number(process.env['FC_RUNS'] ?? count));
  return Array.from({ length: parts }, (_, part) => {
    const from = Math.floor((part * items.length) / parts);
    const to = Math.floor(((part + 1) * items.length) / parts);
    return items[from + random(to - from)] as Item;
  });
}
