import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';

/**
 * Returns the `idempotencyKey` of a job. `name` is that of its lock, with the client's prefix. Providers store these
 * keys, and a job may be repeated by another release, so the derivation never changes.
 *
 * Its 36 characters fit the limits of PayPal (38), Worldline (40), Square (45) and Stripe (255). Without the hyphens,
 * it fits that of Amazon Pay (32).
 */
export function idempotencyKeyOf(name: string, key: string): string {
  const hex = bytesToHex(sha256(utf8ToBytes(JSON.stringify([name, key]))));
  // Some providers, such as Circle, accept only a UUID of version 4, which has fixed bits in two digits.
  const version = `4${hex.slice(13, 16)}`;
  const variant = `${'89ab'.charAt(Number.parseInt(hex.charAt(16), 16) % 4)}${hex.slice(17, 20)}`;
  return [hex.slice(0, 8), hex.slice(8, 12), version, variant, hex.slice(20, 32)].join('-');
}
