/** How many random cases to try: a fifth of `full` in `npm test`. Other runs try half, or all with FULL_TESTS=1. */
export function sampleSize(full: number): number {
  if (process.env['QUICK_TESTS'] === '1') return Math.ceil(full / 5);
  return process.env['FULL_TESTS'] === '1' ? full : Math.ceil(full / 2);
}

/** For slow cases that mostly repeat the first: only that one, or all with FULL_TESTS=1. */
export function firstUnlessFull<Case>(cases: readonly Case[]): Case[] {
  return process.env['FULL_TESTS'] === '1' ? [...cases] : cases.slice(0, 1);
}
