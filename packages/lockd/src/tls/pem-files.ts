import { X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { tidyPem } from '@lockd/client/protocol';
import { shellWord } from '../support/shell-word.ts';

/** A certificate, its key and the trusted authorities: the paths of PEM files, or their contents. */
export interface PemParts<Part> {
  readonly cert?: Part | undefined;
  readonly key?: Part | undefined;
  readonly ca?: Part | undefined;
}

export interface PemProblem {
  readonly part: keyof PemParts<unknown>;
  /** Which file is wrong, why, and what to do. */
  readonly text: string;
}

/** The content of a PEM file as TLS takes it. */
export interface PemContent {
  readonly pem: string;
  /** Number of certificates in the file that cannot be read. They are left out: TLS would ignore all that come after one. */
  readonly unreadable: number;
}

const CERTIFICATE =
  /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----(?:(?!-----(?:BEGIN|END)).)*(?:-----END [A-Z\d ]+-----)?/gs;

/** Reads the content of a PEM file as people save and join them. */
export function readPem(content: string | Buffer): PemContent {
  let unreadable = 0;
  const pem = tidyPem(String(content)).replace(CERTIFICATE, (certificate) => {
    if (holdsCertificate(certificate)) return certificate;
    unreadable++;
    return '';
  });
  return { pem, unreadable };
}

/** Returns the certificates in what {@link readPem} has read. */
export function certificatesIn(pem: string | Buffer = ''): X509Certificate[] {
  return (String(pem).match(CERTIFICATE) ?? []).map((certificate) => new X509Certificate(certificate));
}

/**
 * Returns undefined if TLS can use these files. OpenSSL does not say which of them is wrong, and takes a file without any authority: then everybody would be
 * refused. A certificate and its key are given together.
 */
export function pemProblem(files: PemParts<string>, pem: PemParts<string | Buffer>): PemProblem | undefined {
  for (const part of ['ca', 'cert'] as const) {
    const content = pem[part];
    if (content !== undefined && !holdsCertificate(content))
      return { part, text: `${files[part]} holds no whole certificate in PEM form (-----BEGIN CERTIFICATE-----)` };
  }
  if (pem.cert === undefined) return undefined;
  try {
    createSecureContext(pem);
    return undefined;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return { part: 'key', text: keyProblem(files, String(pem.key), code, message) };
  }
}

function keyProblem(
  { cert, key }: PemParts<string>,
  content: string,
  code: string | undefined,
  message: string,
): string {
  if (code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH')
    return `${key} is not the key of the first certificate in ${cert}: put the certificate that goes with the key first`;
  if (/^-----BEGIN ENCRYPTED|^Proc-Type:.*ENCRYPTED/m.test(content))
    return `${key} is protected by a password, and nobody can enter it: write the key without one (openssl pkey -in ${shellWord(String(key))})`;
  return /-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(content)
    ? `${key} does not work with ${cert}: ${message}`
    : `${key} holds no private key in PEM form (-----BEGIN PRIVATE KEY-----)`;
}

function holdsCertificate(pem: string | Buffer): boolean {
  if (!/-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----/.test(String(pem))) return false;
  try {
    return new X509Certificate(pem).serialNumber !== '';
  } catch {
    return false;
  }
}
