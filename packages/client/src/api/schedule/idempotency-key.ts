import { finalError } from '../../errors/errors.ts';
import { nodeModule } from '../../time/node-module.ts';

interface NodeCrypto {
  createHash(algorithm: 'sha256'): { update(text: string): { digest(): Uint8Array } };
}

/**
 * Returns the `idempotencyKey` of an item. `name` is that of its lock, with the client's prefix. Providers store these
 * keys, and an item may be repeated by another release, so the derivation never changes.
 */
export async function idempotencyKeyOf(name: string, key: string): Promise<string> {
  const bytes = await sha256(JSON.stringify([name, key]));
  // Some providers accept only version 4.
  bytes[6] = ((bytes[6] as number) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80;
  const hex = Array.from(bytes.subarray(0, 16), (byte) => byte.toString(16).padStart(2, '0')).join('');
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-');
}

/** Web Crypto is only the fallback, because Node.js runs it in the thread pool, which virtual time cannot wait for. */
function sha256(text: string): Uint8Array | Promise<Uint8Array> {
  const node = nodeModule<NodeCrypto>('node:crypto');
  if (node !== undefined) return node.createHash('sha256').update(text).digest();
  const subtle = globalThis.crypto?.subtle;
  if (subtle === undefined)
    throw finalError('LOCKD_UNSUPPORTED', '`each` needs Web Crypto: serve the page with HTTPS, or from localhost');
  return subtle.digest('SHA-256', new TextEncoder().encode(text)).then((digest) => new Uint8Array(digest));
}
