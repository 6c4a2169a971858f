import { expect, test, vi } from 'vitest';
import { EndedNonces } from '../../../src/lock-table/state/ended-nonces.ts';

test('the cache of ended sessions’ nonces evicts the oldest first, without iterating over those evicted earlier', () => {
  const nonces = new EndedNonces(3);
  for (let index = 1; index <= 3; index++) expect(nonces.add(`n${index}`, index)).toBeUndefined();
  const walks = vi.spyOn(Map.prototype, 'entries');
  for (let index = 4; index <= 1000; index++) {
    expect(nonces.add(`n${index}`, index)).toEqual([`n${index - 3}`, index - 3]);
    expect(nonces.watermark).toBe(index - 3);
  }
  // A Map keeps the slots of deleted entries for a while, and each new iterator has to skip them.
  const count = walks.mock.calls.length;
  walks.mockRestore();
  expect(count).toBeLessThan(10);
  expect([...nonces.entries()].map(([nonce]) => nonce)).toEqual(['n998', 'n999', 'n1000']);
});
