import { expect, test, vi } from 'vitest';
import { realRandom } from '../../src/time/random.ts';

test("a session's nonce is 128 bits from the platform's cryptographic generator (guarantee 3)", () => {
  vi.stubGlobal('crypto', {
    getRandomValues: (words: Uint32Array) => Object.assign(words, [1, 0xab, 0xffffffff, 0]),
  });
  expect(realRandom.secret()).toBe('00000001000000abffffffff00000000');
});

test('a burst of secrets shares calls of the generator, but no bits, and keeps none for later', async () => {
  let count = 0;
  const getRandomValues = vi.fn<(words: Uint32Array) => void>((words) => words.set(words.map(() => count++)));
  vi.stubGlobal('crypto', { getRandomValues });
  const words = Array.from({ length: 100 }, () => realRandom.secret().match(/.{8}/g)).flat();
  expect(new Set(words).size).toBe(400);
  expect(getRandomValues).toHaveBeenCalledTimes(2);
  await Promise.resolve();
  realRandom.secret();
  expect(getRandomValues).toHaveBeenCalledTimes(3);
});
