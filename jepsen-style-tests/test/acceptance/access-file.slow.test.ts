import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Release } from '@lockd/testkit';
import { createNode } from 'lockd';
import { expect, onTestFinished, test } from 'vitest';

test('a client of the last release under access control can lock its permitted prefix, and reports denied names, an exceeded quota and a stolen lock', async () => {
  const release = new Release();
  const directory = mkdtempSync(join(tmpdir(), 'lockd-access-'));
  const accessFile = join(directory, 'access.json');
  const sha256 = createHash('sha256').update('billing').digest('hex');
  writeFileSync(accessFile, JSON.stringify({ billing: { sha256, use: 'billing/', quota: 2 } }));
  const address = { host: '127.0.0.1', port: 0 };
  const node = await createNode(
    {
      ...{ name: 'n1', dataDir: join(directory, 'data'), listenClient: address, listenPeer: address },
      // Port 1 is a placeholder: a cluster's only member never connects to its own peer address.
      ...{ initialCluster: new Map([['n1', '127.0.0.1:1']]), clientToken: 'root', accessFile },
    },
    { thread: 'caller' },
  );
  onTestFinished(async () => {
    await node.stop();
    release.remove();
    rmSync(directory, { recursive: true, force: true });
  });
  const { connect } = await release.client();
  const endpoints = [node.clientUrl];
  await using billing = await connect({ endpoints, credentials: 'billing', onReleaseError: () => {} });
  await using root = await connect({ endpoints, credentials: 'root' });
  await root.acquire('mail/1');
  const { signal, session } = await billing.acquire('billing/1');

  const denied = { code: 'LOCKD_UNAUTHORIZED', retryable: false, message: expect.stringContaining('"mail/1"') };
  await expect(billing.acquire('mail/1')).rejects.toMatchObject(denied);
  await expect(billing.inspect('mail/1')).rejects.toMatchObject(denied);
  expect(await billing.list('')).toMatchObject([{ name: 'billing/1' }]);
  expect((await billing.acquire('billing/2')).session).toBe(session);
  await expect(billing.acquire('billing/3')).rejects.toMatchObject({ code: 'LOCKD_OVERLOADED', retryable: true });
  await root.acquire('billing/1', { steal: true, metadata: { reason: 'it hangs' } });
  await expect.poll(() => signal.reason as unknown).toMatchObject({ reason: 'stolen' });
}, 240_000);
