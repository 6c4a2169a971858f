/** Turns a cluster's shared secret into mTLS certificates. PROTOCOL.md defines the derivation. */
import {
  constants,
  createECDH,
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  sign,
} from 'node:crypto';
import type { SecureContext } from 'node:tls';
import { passwordIn, readEndpoints } from '../settings/client-urls.ts';
import { isDnsEndpoint, SECRET_SERVER_NAME } from '../settings/endpoints.ts';

/** A secret must be long, because an attacker who has a certificate can test guesses offline. */
const MIN_SECRET_LENGTH = 32;
/** The most secrets that can be listed. A rotation needs only two. */
const MAX_SECRETS = 8;
const GENERATE = 'generate one with: openssl rand -hex 32';

/**
 * Parses a secret, or several as an array or a string with commas. `problem` completes a sentence that
 * starts with the name of the setting, and never contains a secret.
 */
export function readSecrets(given: unknown): { readonly secrets: readonly string[] } | { readonly problem: string } {
  const list: readonly unknown[] = Array.isArray(given) ? [...(given as unknown[])] : [given];
  if (!list.every((each) => typeof each === 'string')) return { problem: 'must be a string or an array of strings' };
  // Strip quotes, as the CLI does for LOCKD_SECRET: `docker run --env-file` keeps them as part of the value.
  const parts = list.flatMap((each) => each.split(',')).map((part) => part.replace(/^["'\s]+|["'\s]+$/g, ''));
  // Reject an empty entry, which is usually an unset variable in `$NEW,$OLD`. Skipping it could change which secret
  // signs the certificate.
  const short = parts.findIndex((part) => part.length < MIN_SECRET_LENGTH);
  if (parts.every((part) => part === '')) return { problem: `is empty: ${GENERATE}` };
  if (short >= 0) {
    const which = parts.length === 1 ? 'has' : `is a comma-separated list, and its entry ${short + 1} has`;
    return { problem: `${which} ${parts[short]?.length} characters, but needs ${MIN_SECRET_LENGTH}: ${GENERATE}` };
  }
  if (parts.some((part) => part.split(/\s+/).filter((word) => word.length >= MIN_SECRET_LENGTH).length > 1))
    return { problem: 'has several secrets with spaces or line breaks between them: separate them with commas' };
  const secrets = [...new Set(parts)];
  return secrets.length > MAX_SECRETS ? { problem: `lists more than ${MAX_SECRETS} secrets` } : { secrets };
}

/** The order of the P-256 group. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** Options for Node's TLS, valid for both a server and a client. */
export interface SecretTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly servername: string;
  readonly minVersion: 'TLSv1.3';
  readonly rejectUnauthorized?: boolean;
  readonly secureOptions: number;
}

/**
 * Issues a certificate for a new key, signed by the CA of the first secret. `secrets` come from {@link readSecrets}.
 */
export function secretTls(secrets: readonly string[]): SecretTls {
  const authorities = secrets.map(authorityOf);
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const spki = publicKey.export({ type: 'spki', format: 'der' });
  return {
    cert: certificate(authorities[0] as Authority, nameOf(SECRET_SERVER_NAME), spki, LEAF_EXTENSIONS),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    ca: authorities.map((authority) => certificate(authority, authority.name, authority.spki, CA_EXTENSIONS)).join(''),
    servername: SECRET_SERVER_NAME,
    minVersion: 'TLSv1.3',
    // The default follows NODE_TLS_REJECT_UNAUTHORIZED, which an application may have set for another service.
    rejectUnauthorized: true,
    // Disable TLS session resumption, because a resumed session skips the certificate check.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

/**
 * Adds a TLS context for outgoing connections. Without it, Node.js parses the certificates again for each connection,
 * which costs milliseconds of CPU time just when a client reconnects to a new leader.
 */
export function withSecureContext(tls: SecretTls): SecretTls & { readonly secureContext: SecureContext } {
  // Not imported, so that a process without TLS does not load it.
  return { ...tls, secureContext: process.getBuiltinModule('node:tls').createSecureContext(tls) };
}

interface Authority {
  readonly key: KeyObject;
  /** The public key and the distinguished name, in DER. */
  readonly spki: Buffer;
  readonly name: Buffer;
}

function authorityOf(secret: string): Authority {
  // Derive 48 bytes for a 32-byte key. The extra bytes make the bias of the modulo operation negligible.
  const seed = Buffer.from(hkdfSync('sha256', secret, 'lockd', 'lockd CA key 1', 48));
  const scalar = (BigInt(`0x${seed.toString('hex')}`) % (ORDER - 1n)) + 1n;
  const d = hex(scalar.toString(16).padStart(64, '0'));
  const curve = createECDH('prime256v1');
  curve.setPrivateKey(d);
  const point = curve.getPublicKey();
  const coordinate = (start: number): string => point.subarray(start, start + 32).toString('base64url');
  const jwk = { kty: 'EC', crv: 'P-256', d: d.toString('base64url'), x: coordinate(1), y: coordinate(33) };
  const spki = sequence(P256_KEY, bitString(point));
  // TLS libraries select the issuer by name, so two trusted CAs need different names.
  const name = nameOf(`lockd CA ${fingerprint(spki).toString('hex')}`);
  return { key: createPrivateKey({ key: jwk, format: 'jwk' }), spki, name };
}

/** Returns an X.509 version 3 certificate as PEM. */
function certificate(issuer: Authority, subject: Buffer, spki: Buffer, extensions: Buffer): string {
  const version = der(0xa0, der(0x02, hex('02')));
  const serial = der(0x02, hex('01'), fingerprint(spki));
  const body = sequence(version, serial, ECDSA_SHA256, issuer.name, ALWAYS, subject, spki, der(0xa3, extensions));
  const base64 = sequence(body, ECDSA_SHA256, bitString(sign('sha256', body, issuer.key))).toString('base64');
  return `-----BEGIN CERTIFICATE-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`;
}

function fingerprint(spki: Buffer): Buffer {
  return createHash('sha256').update(spki).digest().subarray(0, 16);
}

/** Encodes one DER value of less than 64 KiB. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...size]), content]);
}

const hex = (digits: string): Buffer => Buffer.from(digits, 'hex');
const sequence = (...parts: readonly Buffer[]): Buffer => der(0x30, ...parts);
const objectId = (digits: string): Buffer => der(0x06, hex(digits));
const bitString = (bytes: Buffer): Buffer => der(0x03, hex('00'), bytes);
const nameOf = (commonName: string): Buffer =>
  sequence(der(0x31, sequence(objectId('550403'), der(0x0c, Buffer.from(commonName)))));

const TRUE = der(0x01, hex('ff'));
const ECDSA_SHA256 = sequence(objectId('2a8648ce3d040302'));
const P256_KEY = sequence(objectId('2a8648ce3d0201'), objectId('2a8648ce3d030107'));
/** The certificates are valid from 1970 to 9999, so that a wrong clock cannot break TLS. */
const ALWAYS = sequence(der(0x17, Buffer.from('700101000000Z')), der(0x18, Buffer.from('99991231235959Z')));
/** The X.509 extensions of the CA: basicConstraints (CA) and keyUsage (keyCertSign). */
const CA_EXTENSIONS = sequence(
  sequence(objectId('551d13'), TRUE, der(0x04, sequence(TRUE))),
  sequence(objectId('551d0f'), TRUE, der(0x04, der(0x03, hex('0204')))),
);
/** The only X.509 extension of a node or client certificate is subjectAltName. */
const LEAF_EXTENSIONS = sequence(
  sequence(objectId('551d11'), der(0x04, sequence(der(0x82, Buffer.from(SECRET_SERVER_NAME))))),
);

/**
 * Whether LOCKD_SECRET applies to a client with these endpoints and no other credentials. Existing deployments may set
 * that variable for another purpose, so it never switches an address to TLS.
 */
export function takesSecretVariable(endpoints: string): boolean {
  const { urls } = readEndpoints(endpoints);
  return urls.every((url) => url.startsWith('wss://') || isDnsEndpoint(url)) && passwordIn(urls) === undefined;
}
