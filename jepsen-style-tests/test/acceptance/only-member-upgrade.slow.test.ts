import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { freePorts, LOCKD_BIN, lockd, Release } from '@lockd/testkit';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { NodeProcess } from '../../src/cluster/node-process.ts';

const earlier = new Release();
afterAll(() => earlier.remove());

test('the last release serves the data directory of an only member that has restarted, and joins it as a learner', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-acceptance-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const [client1 = 0, client2 = 0, peer1 = 0, peer2 = 0] = await freePorts(4);
  const nodeOf = (name: string, clientPort: number, peerPort: number, flag: string): NodeProcess => {
    const dataDir = join(directory, name);
    const args = [
      ...['start', '--name', name, '--data-dir', dataDir, flag, `n1=127.0.0.1:${peer1}`, '-o', 'json'],
      ...['--listen-client', `127.0.0.1:${clientPort}`, '--listen-peer', `127.0.0.1:${peerPort}`],
    ];
    const node = new NodeProcess({
      name,
      bin: earlier.bin,
      args,
      dataDir,
      clientPort,
      peerPort,
      logFile: `${dataDir}.log`,
    });
    onTestFinished(async () => void (await node.kill()));
    return node;
  };
  const first = nodeOf('n1', client1, peer1, '--initial-cluster');
  await first.start();
  const options = { endpoints: [`ws://127.0.0.1:${client1}`], sessionTtl: '5m' } as const;
  await using today = await connect(options);
  await using released = await (await earlier.client()).connect(options);
  const held = await released.acquire('held');
  const keys: string[] = [];
  const runs = async (client: typeof today, key: string): Promise<boolean> =>
    (await client.once('job', { key, keep: '1h', wait: '1m' }, () => {})).ran;

  let token = held.token;
  for (const bin of [LOCKD_BIN, LOCKD_BIN, LOCKD_BIN, earlier.bin, LOCKD_BIN]) {
    await first.kill();
    first.bin = bin;
    await first.start();
    for (const client of [today, released]) {
      for (const key of keys) expect(await runs(client, key)).toBe(false);
      for (let count = 0; count < 10; count++)
        expect(await runs(client, keys[keys.push(`${keys.length}`) - 1]!)).toBe(true);
      const next = await client.withLock('seat', (lock) => lock.token);
      expect(next).toBeGreaterThan(token);
      token = next;
    }
  }
  expect(held.held).toBe(true);
  await held.release();

  const flags = ['--peer', `127.0.0.1:${peer2}`, '--endpoints', options.endpoints[0]];
  expect(await lockd('member', 'add', 'n2', ...flags)).toMatchObject({ code: 0 });
  const second = nodeOf('n2', client2, peer2, '--join');
  await second.start();
  const recordsAt = async (port: number): Promise<string | undefined> =>
    /^lockd_completions (\d+)/m.exec(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text())?.[1];
  await expect.poll(() => recordsAt(client2)).toBe(String(keys.length));
}, 240_000);
