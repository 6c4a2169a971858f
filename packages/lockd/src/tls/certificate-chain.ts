import type { X509Certificate } from 'node:crypto';
import type { TlsFiles } from '../config/config.ts';
import { wallMsOf } from '../support/clock.ts';
import { certificatesIn, type PemParts } from './pem-files.ts';

/** When a certificate is valid, in milliseconds since 1970. */
export interface Validity {
  readonly file: string;
  readonly beginsMs: number;
  readonly endsMs: number;
}

/** More certificates than any authority needs to sign for a node. */
const CHAIN_MAX = 10;

/**
 * Returns the certificates without which a port does not work: its own, the trusted authority that has signed it, and the last authority that others may
 * be signed by. Nobody is let in once an authority has expired, and `openssl req -x509` makes one for 30 days.
 */
export function neededCertificates(files: TlsFiles, pem: PemParts<Buffer>): Validity[] {
  const [own, ...between] = certificatesIn(pem.cert);
  const trusted = certificatesIn(pem.ca);
  const needed = own === undefined ? [] : [validityOf(own, files.cert)];
  const signer = own === undefined ? undefined : authorityOf(own, between, trusted);
  for (const authority of new Set([signer, lastOf(trusted)]))
    if (authority !== undefined) needed.push(validityOf(authority, files.ca ?? files.cert));
  return needed;
}

/** Follows the signatures from `certificate` to an authority that is trusted. */
function authorityOf(
  certificate: X509Certificate,
  between: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate | undefined {
  let signed = certificate;
  for (let steps = 0; steps < CHAIN_MAX; steps++) {
    // Authorities with the same name may have different keys.
    const hasSigned = (candidate: X509Certificate): boolean =>
      signed.checkIssued(candidate) && signed.verify(candidate.publicKey);
    // While an authority is renewed, both of its certificates may be there.
    const authority = lastOf(trusted.filter(hasSigned));
    if (authority !== undefined) return authority;
    const next = between.find((candidate) => candidate !== signed && hasSigned(candidate));
    if (next === undefined) return undefined;
    signed = next;
  }
  return undefined;
}

/** Returns the certificate that ends last. */
function lastOf(certificates: readonly X509Certificate[]): X509Certificate | undefined {
  return certificates.toSorted((one, other) => wallMsOf(other.validTo) - wallMsOf(one.validTo))[0];
}

function validityOf({ validFrom, validTo }: X509Certificate, file: string): Validity {
  return { file, beginsMs: wallMsOf(validFrom), endsMs: wallMsOf(validTo) };
}
