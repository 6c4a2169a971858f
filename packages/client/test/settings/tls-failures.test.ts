import { expect, test } from 'vitest';
import { tlsFailureOf, tlsProblem } from '../../src/settings/endpoints.ts';

test.each([
  ['ERR_SSL_WRONG_VERSION_NUMBER', 'SSL routines:ssl3_get_record:wrong version number', 'not-tls'],
  ['ERR_SSL_PACKET_LENGTH_TOO_LONG', 'packet length too long', 'not-tls'],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', 'self-signed certificate', 'unknown-ca'],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', 'unable to verify the first certificate', 'unknown-ca'],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', 'invalid peer certificate: UnknownIssuer', 'unknown-ca'],
  ['CERT_HAS_EXPIRED', 'certificate has expired', 'certificate'],
  ['ERR_SSL_TLSV1_ALERT_UNKNOWN_CA', 'tlsv1 alert unknown ca', 'certificate'],
  ['ERR_SSL_SSLV3_ALERT_HANDSHAKE_FAILURE', 'sslv3 alert handshake failure', 'alert'],
  ['ECONNRESET', 'read ECONNRESET', 'reset'],
  ['ECONNREFUSED', 'connect ECONNREFUSED 127.0.0.1:1', undefined],
])('the code %s and the message "%s" each mean %s', (code, message, failure) => {
  expect(tlsFailureOf({ code, message: 'reworded' })).toBe(failure);
  expect(tlsFailureOf({ code: 'EPROTO', message })).toBe(failure);
});

test('a code wins over a hint that was added to the message', () => {
  expect(tlsFailureOf({ code: 'EPIPE', message: 'it may not accept the certificate' })).toBe('reset');
});

test.each([
  ['ENOTFOUND', 'getaddrinfo ENOTFOUND concert-1'],
  ['EAI_AGAIN', 'getaddrinfo EAI_AGAIN alerts.example'],
  ['ENOENT', 'connect ENOENT /srv/self-signed-certs/socket'],
])('%s is no TLS failure, whatever name its message has', (code, message) => {
  expect(tlsFailureOf({ code, message })).toBeUndefined();
});

test('tlsProblem accepts an error, or only its message', () => {
  for (const given of ['socket hang up', { code: 'ECONNRESET', message: 'socket hang up' }])
    expect(tlsProblem(given, 'ws://a')).toContain('try wss://');
});

test('tlsProblem names `tls.ca` if the option `tls` is a file name', () => {
  const error = { code: 'DEPTH_ZERO_SELF_SIGNED_CERT', message: 'self-signed certificate' };
  expect(tlsProblem(error, 'wss://a', 'ca.pem' as never)).toContain('`tls.ca`');
});
