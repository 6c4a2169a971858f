import { connect } from '@lockd/client';
import { expect, onTestFinished, test } from 'vitest';
import { ClientPolicy, type PolicySettings, type SocketRequest } from '../../../src/gateway/authentication.ts';
import { createLogger } from '../../../src/support/log.ts';
import { canSign, pemIn, TestAuthority } from '../../support/certificates.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { TestNodes } from '../../support/nodes.ts';
import { runMain } from '../../support/run-main.ts';

test.skipIf(!canSign)('the SDK, the command, the log and lockd status name an expired client certificate', async () => {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const [valid, expired] = [authority.sign('node'), authority.signExpired('billing')];
  const lines: string[] = [];
  const log = createLogger({ level: 'warn', format: 'human', write: (line) => lines.push(line) });
  const cluster = await TestNodes.start(1, { clientTls: valid }, { log });
  onTestFinished(() => cluster.stop());
  const { clientUrl } = await cluster.leader();
  const lockd = ({ ca, cert, key }: typeof valid, ...args: string[]) =>
    runMain(...args, '--endpoints', clientUrl, '--tls-ca', ca, '--tls-cert', cert, '--tls-key', key);

  const cause = 'the TLS client certificate "CN=billing" expired on Jan  2 00:00:00 2020 GMT';
  await expect(connect({ endpoints: [clientUrl], tls: pemIn(expired) })).rejects.toMatchObject({
    code: 'LOCKD_UNAUTHORIZED',
    message: expect.stringContaining(cause),
  });
  for (const command of ['status', 'top', 'ls', 'member list']) {
    const { code, stdout, stderr } = await lockd(expired, ...command.split(' '));
    expect([code, stdout + stderr]).toEqual([69, expect.stringContaining(cause)]);
    expect(stdout + stderr).not.toContain('LOCKD_CREDENTIALS');
  }
  expect(lines.filter((line) => line.includes('refused a client'))).toEqual([
    expect.stringContaining('an expired certificate address=127.0.0.1 certificate="CN=billing"'),
  ]);
  expect(await lockd(valid, 'status')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('n1: clients failed to authenticate in the last minute: an expired certificate.'),
  });
});

test.each([
  ['CERT_HAS_EXPIRED', 'a CA whose certificate has expired'],
  ['CERT_NOT_YET_VALID', 'not valid yet'],
  ['INVALID_PURPOSE', 'clientAuth'],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', 'signed by its CA'],
])('a certificate that fails with %s is explained, and its subject is only text', (code, text) => {
  const policy = new ClientPolicy({ clientTls: { ca: 'ca.pem' } } as PolicySettings, () => [], new FakeClock());
  const invalidCertificate = { code, subject: 'CN=\u202eadmin', validFrom: '', validTo: 'Jan  1 00:00:00 2999 GMT' };
  const { refusal, certificate } = policy.arrivalOf({ isCertified: false, invalidCertificate } as SocketRequest);
  expect([refusal, certificate]).toEqual([expect.stringContaining(text), undefined]);
  expect(refusal).toContain(String.raw`"CN=\u202eadmin"`);
});
