import { createPrivateKey, X509Certificate } from 'node:crypto';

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

const BEGIN_CERTIFICATE = /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----/g;
const UP_TO_END = /.*?-----END [A-Z\d ]*CERTIFICATE-----[^\n]*\n?/gsy;
const PRIVATE_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]+-----|$)/s;
const PLAIN_PEM =
  'save it as UTF-8, without indentation or empty lines, with real line breaks (LF or CRLF) instead of \\n, and with each BEGIN and END on a line of its own';

/** Returns the certificates of a PEM file up to the first unreadable one, after which OpenSSL silently ignores all. */
export function certificatesIn(pem: string | Buffer = ''): X509Certificate[] {
  const certificates: X509Certificate[] = [];
  try {
    for (const block of String(pem).match(UP_TO_END) ?? []) certificates.push(new X509Certificate(block));
  } catch {
    // `pemProblem` reports the missing ones.
  }
  return certificates;
}

/**
 * Returns undefined if TLS can use these files. OpenSSL does not report which file is wrong, and accepts a CA file
 * without certificates, which would lock everyone out.
 */
export function pemProblem(files: PemParts<string>, pem: PemParts<string | Buffer>): PemProblem | undefined {
  for (const part of ['ca', 'cert'] as const) {
    if (pem[part] === undefined) continue;
    const { length } = certificatesIn(pem[part]);
    if (length === 0)
      return {
        part,
        text: `${files[part]} contains no complete PEM certificate (-----BEGIN CERTIFICATE-----), or its first is unreadable: replace the file, or ${PLAIN_PEM}`,
      };
    if (length !== String(pem[part]).match(BEGIN_CERTIFICATE)?.length)
      return {
        part,
        text: `${files[part]} contains a corrupt or truncated certificate, after ${length} that can be read: replace that one, or ${PLAIN_PEM}`,
      };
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
    ? `${key} does not work with ${cert}: ${message}. Replace the file, or ${PLAIN_PEM}`
    : `${key} contains no PEM private key (-----BEGIN PRIVATE KEY-----): replace the file, or ${PLAIN_PEM}`;
}
