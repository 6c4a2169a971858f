import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { freePorts, LockdProcess, Release, runCli } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';

test('`each` works on a node of the last release with an access rule, ends its list at a quota, and has its counts shown', async () => {
  const release = new Release();
  const directory = mkdtempSync(join(tmpdir(), 'lockd-each-'));
  onTestFinished(() => {
    release.remove();
    rmSync(directory, { recursive: true, force: true });
  });
  const accessFile = join(directory, 'access.json');
  const sha256 = createHash('sha256').update('billing').digest('hex');
  writeFileSync(accessFile, JSON.stringify({ billing: { sha256, use: 'shop/invoices', quota: 6 } }));
  const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const flags = ['--name', 'n1', '--data-dir', join(directory, 'data'), '--access-file', accessFile, '-o', 'json'];
  const addresses = ['--listen-client', client, '--listen-peer', peer, '--initial-cluster', `n1=${peer}`];
  const node = new LockdProcess(['start', ...flags, ...addresses], {}, { bin: release.bin });
  onTestFinished(async () => {
    node.child.kill('SIGKILL');
    await node.ended();
  });
  await node.event('ready');
  await using locks = await connect({ endpoints: [client], credentials: 'billing', prefix: 'shop/' });

  const customers = Array.from({ length: 100 }, (_, index) => index);
  const sent: number[] = [];
  let concurrency = 20;
  const job = locks.schedule('invoices', '@yearly', { timeZone: 'UTC' }, ({ each }) =>
    each('send', customers, { id: String, concurrency }, (customer) => sent.push(customer)),
  );
  await expect(job.runNow()).rejects.toMatchObject({ code: 'LOCKD_OVERLOADED' });
  const skipped = sent.length;
  concurrency = 2;
  expect(await job.runNow()).toEqual({ ran: 100 - skipped, skipped });
  expect(sent.toSorted((a, b) => a - b)).toEqual(customers);

  const why = ['why', 'shop/invoices', '--endpoints', client];
  const env = { LOCKD_CREDENTIALS: 'billing' };
  expect((await runCli(why, env)).stdout).toContain('Step send: 100 of 100 done.');
}, 240_000);
