/** Number of items that are sorted or merged between two yields. */
const STEP_ITEMS = 64;

/**
 * A stable merge sort that yields between short steps. Sorting a million items at once would block the node. May
 * reorder `items`.
 */
export function* sortedInSteps<Item>(
  items: Item[],
  compare: (a: Item, b: Item) => number,
): Generator<void, Item[], void> {
  if (items.length <= STEP_ITEMS) return items.sort(compare);
  let runs: Item[][] = [];
  for (let from = 0; from < items.length; from += STEP_ITEMS) {
    runs.push(items.slice(from, from + STEP_ITEMS).sort(compare));
    yield;
  }
  while (runs.length > 1) {
    const longer: Item[][] = [];
    for (let run = 0; run < runs.length; run += 2)
      longer.push(yield* merged(runs[run] as Item[], runs[run + 1] ?? [], compare));
    runs = longer;
  }
  return runs[0] as Item[];
}

function* merged<Item>(
  left: Item[],
  right: Item[],
  compare: (a: Item, b: Item) => number,
): Generator<void, Item[], void> {
  const items: Item[] = [];
  let [inLeft, inRight] = [0, 0];
  while (inLeft < left.length || inRight < right.length) {
    const isLeft =
      inRight === right.length || (inLeft < left.length && compare(left[inLeft] as Item, right[inRight] as Item) <= 0);
    if (items.push((isLeft ? left[inLeft++] : right[inRight++]) as Item) % STEP_ITEMS === 0) yield;
  }
  return items;
}
