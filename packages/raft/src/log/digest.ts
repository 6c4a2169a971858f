import { createHash, hash } from 'node:crypto';

/** Length of a digest in bytes. */
export const DIGEST_BYTES = 8;

/** The value that the log's first block stores in place of its predecessor's digest: all zeros. */
export const NO_DIGEST: Uint8Array = new Uint8Array(DIGEST_BYTES);

/**
 * The first 8 bytes of SHA-1. It detects corruption and misplaced records, not tampering. CRC-32 is cheaper for small
 * blocks, but 32 bits are too few for a chain of a million blocks. A 64-bit CRC or xxHash would be a dependency, or
 * slower in JavaScript.
 */
export function digestOf(bytes: Uint8Array): Buffer {
  return Buffer.from(hashOf(bytes).slice(0, DIGEST_BYTES), 'latin1');
}

/** Writes the digest of all other bytes into the last `DIGEST_BYTES` bytes of `sealed`. */
export function sealInPlace(sealed: Buffer): void {
  const length = sealed.length - DIGEST_BYTES;
  sealed.write(hashOf(sealed.subarray(0, length)), length, DIGEST_BYTES, 'latin1');
}

/**
 * Returns the SHA-1 hash as a string with one character per byte. A `Buffer` result would take twice as long, because
 * Node allocates each one separately.
 */
function hashOf(bytes: Uint8Array): string {
  return hash('sha1', bytes, 'binary');
}

export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  if (left.length !== right.length) return false;
  for (let at = 0; at < left.length; at++) if (left[at] !== right[at]) return false;
  return true;
}

/** The running digest of a file's content, as hexadecimal text. */
export class ContentHash {
  readonly #hash = createHash('sha1');

  update(bytes: Uint8Array): void {
    this.#hash.update(bytes);
  }

  /** Returns the digest of all bytes so far. More bytes may follow. */
  value(): string {
    return this.#hash.copy().digest('hex');
  }
}

/** `bytes` followed by their digest. */
export function seal(bytes: Uint8Array): Uint8Array {
  const sealed = Buffer.allocUnsafe(bytes.length + DIGEST_BYTES);
  sealed.set(bytes);
  sealInPlace(sealed);
  return sealed;
}

/** Returns the bytes that `seal` was given, without copying. Returns undefined if anything in `sealed` has changed. */
export function unseal(sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < DIGEST_BYTES) return undefined;
  const bytes = sealed.subarray(0, sealed.length - DIGEST_BYTES);
  return equalBytes(digestOf(bytes), sealed.subarray(bytes.length)) ? bytes : undefined;
}
