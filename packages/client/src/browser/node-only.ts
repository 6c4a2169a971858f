/** Replaces src/node/index.ts in browsers, which have neither client certificates nor DNS. */

export function readSecrets(_given: unknown): { readonly secrets: readonly string[] } | { readonly problem: string } {
  return { problem: 'is only supported in Node.js: browsers need an auth token' };
}

export function secretTls(_secrets: readonly string[]): never {
  throw new Error('browsers cannot use a secret');
}

export function withSecureContext(tls: never): never {
  return tls;
}

export function addressesOf(_name: string): Promise<readonly string[]> {
  return Promise.reject(new Error('browsers cannot query DNS: use ws://NAME:PORT, or a function as `endpoints`'));
}
