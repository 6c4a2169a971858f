import { connect } from '@lockd/client';
import { until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { createNode, type NodeConfiguration } from '../../../src/index.ts';
import { configurations } from '../../support/embedded.ts';

test('a client of an embedded node that is not yet a member gets an error that suggests lockd member add', {
  tags: 'thorough',
}, async () => {
  const { members, remove } = await configurations(2, { electionTimeoutMs: 300, heartbeatMs: 50 });
  const [first, second] = members as [NodeConfiguration, NodeConfiguration];
  const seeds = new Map([...first.initialCluster].slice(0, 1));
  const member = await createNode({ ...first, initialCluster: seeds }, { thread: 'caller' });
  const newcomer = await createNode({ ...second, initialCluster: new Map(), join: seeds }, { thread: 'caller' });
  onTestFinished(() => Promise.all([member.stop(), newcomer.stop()]).then(remove));
  await until('the refusal', async () => (await newcomer.status()).reason?.includes('not a member'));

  await expect(connect({ transport: newcomer.localTransport(), connectTimeout: '4s' })).rejects.toMatchObject({
    code: 'LOCKD_NO_QUORUM',
    message: expect.stringMatching(/n2 is not serving \(joining\).*lockd member add n2/),
  });
});
