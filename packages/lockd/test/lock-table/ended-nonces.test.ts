import { expect, test, vi } from 'vitest';
import { EndedNonces } from '../../src/lock-table/state/ended-nonces.ts';

test('the oldest is forgotten first, and found without stepping over all that were forgotten before', () => {
  const nonces = new EndedNonces(3);
  for (let index = 1; index <= 3; index++) expect(nonces.add(`n${index}`, index)).toBeUndefined();
  const walks = vi.spyOn(Map.prototype, 'entries');
  for (let index = 4; index <= 1000; index++) {
    expect(nonces.add(`n${index}`, index)).toEqual([`n${index - 3}`, index - 3]);
    expect(nonces.watermark).toBe(index - 3);
  }
  // A Map keeps the places of what was deleted for a while, and each new walk begins with those.
  const count = walks.mock.calls.length;
  walks.mockRestore();
  expect(count).toBeLessThan(10);
  expect([...nonces.entries()].map(([nonce]) => nonce)).toEqual(['n998', 'n999', 'n1000']);
});
