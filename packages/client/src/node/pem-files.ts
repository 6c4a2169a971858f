import { createPrivateKey, X509Certificate } from 'node:crypto';
import { tidyPem } from '../protocol/index.ts';

/** A certificate, its private key and the trusted CAs, as paths or contents of PEM files. */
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
  /** Number of unreadable certificates. They are removed, because OpenSSL would ignore all that follow one. */
  readonly unreadable: number;
}

const CERTIFICATE =
  /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----(?:(?!-----(?:BEGIN|END)).)*(?:-----END [A-Z\d ]+-----)?/gs;
const PRIVATE_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]+-----|$)/s;

/** Normalizes the content of a PEM file, which may have been edited or concatenated by hand. */
export function readPem(content: string | Buffer): PemContent {
  let unreadable = 0;
  const pem = tidyPem(String(content)).replace(CERTIFICATE, (certificate) => {
    if (holdsCertificate(certificate)) return certificate;
    unreadable++;
    return '';
  });
  return { pem, unreadable };
}

/** Parses the certificates in PEM text that {@link readPem} has normalized. */
export function certificatesIn(pem: string | Buffer = ''): X509Certificate[] {
  return (String(pem).match(CERTIFICATE) ?? []).map((certificate) => new X509Certificate(certificate));
}

/**
 * Returns undefined if TLS can use these files. OpenSSL does not report which file is wrong, and accepts a CA file
 * without certificates, which would lock everyone out.
 */
export function pemProblem(files: PemParts<string>, pem: PemParts<string | Buffer>): PemProblem | undefined {
  for (const part of ['ca', 'cert'] as const) {
    const content = pem[part];
    if (content !== undefined && !holdsCertificate(content))
      return { part, text: `${files[part]} contains no complete PEM certificate (-----BEGIN CERTIFICATE-----)` };
  }
  if (pem.cert === undefined || pem.key === undefined) return undefined;
  try {
    // Deno's `createPrivateKey` fails if the file has other blocks, such as EC parameters or a certificate.
    const key = PRIVATE_KEY.exec(String(pem.key))?.[0] ?? pem.key;
    // A secure context would accept an empty key, and one of another algorithm than the certificate's.
    if (!new X509Certificate(pem.cert).checkPrivateKey(createPrivateKey({ key, passphrase: '' }))) {
      const text = `${files.key} is not the key of the first certificate in ${files.cert}: put the matching certificate first`;
      return { part: 'key', text };
    }
    process.getBuiltinModule('node:tls').createSecureContext(pem);
    return undefined;
  } catch (error) {
    return { part: 'key', text: keyProblem(files, String(pem.key), (error as Error).message) };
  }
}

function keyProblem({ cert, key }: PemParts<string>, content: string, message: string): string {
  if (/^-----BEGIN ENCRYPTED|^Proc-Type:.*ENCRYPTED/m.test(content))
    return `${key} is protected by a password, which is not supported: decrypt the key with openssl pkey`;
  return PRIVATE_KEY.test(content)
    ? `${key} does not work with ${cert}: ${message}`
    : `${key} contains no PEM private key (-----BEGIN PRIVATE KEY-----)`;
}

function holdsCertificate(pem: string | Buffer): boolean {
  if (!/-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----/.test(String(pem))) return false;
  try {
    return new X509Certificate(pem).serialNumber !== '';
  } catch {
    return false;
  }
}
