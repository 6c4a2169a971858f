/**
 * Makes a connection verify a given CA. The default follows NODE_TLS_REJECT_UNAUTHORIZED, which an application may have
 * set for another service.
 */
export function withVerification<Tls extends { readonly ca?: unknown }>(tls: Tls | undefined): Tls | undefined {
  const read = tls && { ...tls };
  return read?.ca === undefined ? read : { ...read, rejectUnauthorized: true };
}
