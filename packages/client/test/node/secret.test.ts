import { createHash, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { readSecrets, secretTls } from '../../src/node/secret.ts';

const SECRET = '0123456789abcdef'.repeat(4);
/** SHA-256 of the CA's public key for `SECRET`, computed with Python and OpenSSL. Other versions depend on it. */
const KEY_HASH = 'a0ea2cf48f7abc7382e367de0dd510085d0124a7f0258c93bb0f3c7c13d929ff';

test('the CA that is derived from a shared secret matches the test vector, and signs a certificate for lockd.invalid', () => {
  const tls = secretTls([SECRET]);
  const [ca, own] = [tls.ca, tls.cert].map((pem) => new X509Certificate(pem)) as [X509Certificate, X509Certificate];
  const spki = ca.publicKey.export({ type: 'spki', format: 'der' });
  expect(createHash('sha256').update(spki).digest('hex')).toBe(KEY_HASH);
  expect(ca).toMatchObject({ subject: `CN=lockd CA ${KEY_HASH.slice(0, 32)}`, ca: true });
  expect(own).toMatchObject({ issuer: ca.subject, subjectAltName: 'DNS:lockd.invalid', ca: false });
  expect(own.verify(ca.publicKey)).toBe(true);
  expect(secretTls([SECRET]).key).not.toBe(tls.key);
});

test('a list of shared secrets may be an array or a comma-separated string, and whitespace around each is ignored', () => {
  const [one, two] = ['a'.repeat(32), 'b'.repeat(32)];
  for (const given of [` ${one} ,${two}\n`, [one, `${two}\n`, one]])
    expect(readSecrets(given)).toEqual({ secrets: [one, two] });
});

test('quotes around a shared secret, as from an env file, are ignored', () => {
  const [one, two] = ['a'.repeat(32), 'b'.repeat(32)];
  for (const given of [`"${one},${two}"`, `'${one}', '${two}'\n`, [`"${one}"`, two]])
    expect(readSecrets(given)).toEqual({ secrets: [one, two] });
});

test('a shared secret may contain spaces and line breaks', () => {
  for (const given of ['a few words that are long enough together', `${SECRET}\nthe+second/line+of+base64`])
    expect(readSecrets(given)).toEqual({ secrets: [given] });
});

test('a list of eight shared secrets is accepted', () => {
  const secrets = Array.from('12345678', (digit) => digit.repeat(32));
  expect(readSecrets(secrets)).toEqual({ secrets });
});

test.each<[unknown, string]>([
  ['', 'is empty'],
  [[], 'is empty'],
  [`${'x'.repeat(31)}\n`, 'has 31 characters, but needs 32'],
  [`${SECRET},`, 'its entry 2 has 0 characters'],
  [`${SECRET} ${SECRET}`, 'separate them with commas'],
  [`${SECRET}\r\n${SECRET}\r\n`, 'separate them with commas'],
  [[SECRET, undefined], 'must be a string'],
  [Array.from('123456789', (digit) => digit.repeat(32)), 'more than 8'],
])('the invalid shared secret %j is rejected with the reason', (given, problem) => {
  expect(readSecrets(given)).toEqual({ problem: expect.stringContaining(problem) });
});
