import { expect, test } from 'vitest';
import { pairedCells } from '../src/scenarios/one-machine-cost.ts';

test('a ratio is taken within each pair, so that a slow moment of the machine cancels out', () => {
  const current = [50, 160, 270, 240, 350];
  const pairs = current.map((figure, round) => [100 * (round + 1), figure] as const);
  expect(pairedCells(pairs)).toEqual(['300', '240', '0.700×', '0.600 to 0.800', '5']);
});
