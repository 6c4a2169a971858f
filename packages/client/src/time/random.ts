/** The SDK's source of randomness. Tests and the simulator replace it. */
export interface Random {
  /** Returns a uniformly distributed number in [0, 1). The SDK uses it to add jitter to retry delays. */
  next(): number;
  /** Returns 128 unpredictable bits as 32 hex digits: the secret of a session, or the key of a keyed lock. */
  secret(): string;
}

interface Crypto {
  getRandomValues(target: Uint32Array): Uint32Array;
}

/** One call of `getRandomValues` costs about as much for these words as for one. */
const words = new Uint32Array(256);
let usedCount = words.length;

function randomWord(): number {
  if (usedCount === words.length) {
    (globalThis as unknown as { readonly crypto: Crypto }).crypto.getRandomValues(words);
    usedCount = 0;
    // Only a burst of calls shares the words. Two copies of a virtual machine would make the same secrets of kept ones.
    void Promise.resolve().then(() => {
      usedCount = words.length;
    });
  }
  return words[usedCount++] as number;
}

/** `toString(16)` of a whole word takes V8's slow path for floating-point numbers. */
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

function secret(): string {
  let text = '';
  while (text.length < 32) {
    const word = randomWord();
    for (let shift = 24; shift >= 0; shift -= 8) text += HEX[(word >>> shift) & 0xff];
  }
  return text;
}

export const realRandom: Random = {
  next: () => randomWord() / 4294967296,
  secret,
};
