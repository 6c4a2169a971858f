/** The SDK's source of randomness. Tests and the simulator replace it. */
export interface Random {
  /** Returns a uniformly distributed number in [0, 1). The SDK uses it to add jitter to retry delays. */
  next(): number;
  /** Returns 128 unpredictable bits as 32 hex digits. The SDK uses them as the secret of a session. */
  secret(): string;
}

interface Crypto {
  getRandomValues(target: Uint32Array): Uint32Array;
}

const words = new Uint32Array(4);

function randomWords(): Uint32Array {
  return (globalThis as unknown as { readonly crypto: Crypto }).crypto.getRandomValues(words);
}

/** `toString(16)` of a whole word takes V8's slow path for floating-point numbers. */
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

function secret(): string {
  let text = '';
  for (const word of randomWords()) for (let shift = 24; shift >= 0; shift -= 8) text += HEX[(word >>> shift) & 0xff];
  return text;
}

export const realRandom: Random = {
  next: () => (randomWords()[0] as number) / 4294967296,
  secret,
};
