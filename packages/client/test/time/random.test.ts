import { expect, test, vi } from 'vitest';
import { realRandom } from '../../src/time/random.ts';

test("a session's nonce is 128 bits from the platform's cryptographic generator (guarantee 3)", () => {
  vi.stubGlobal('crypto', {
    getRandomValues: (words: Uint32Array) => Object.assign(words, [1, 0xab, 0xffffffff, 0]),
  });
  expect(realRandom.secret()).toBe('00000001000000abffffffff00000000');
});
