import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { expect, onTestFinished, test } from 'vitest';
import { startDnsServer } from '../support/dns-server.ts';
import { startWorker, type Worker } from '../support/embed-worker.ts';
import { neighbouringPorts } from '../support/ports.ts';
import { Process } from '../support/processes.ts';
import { until } from '../support/until.ts';

const secret = 's'.repeat(32);

// macOS has only one loopback address.
test.runIf(process.platform === 'linux')(
  'three instances keep a lock through lockd init, a rolling deploy and kill -9',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-deploy-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
    const port = await neighbouringPorts(101);
    const dns = await startDnsServer();
    onTestFinished(() => dns.close());
    const init = async () => {
      const environment = { LOCKD_PEERS: 'dns:shop.test', LOCKD_SECRET: secret, NODE_OPTIONS: dns.nodeOptions };
      const run = new Process(['init', '--port', String(port)], environment);
      return { code: await run.ended(), output: run.stdout + run.stderr };
    };
    const running = new Map<string, Worker>();
    let started = 1;
    const start = async (): Promise<Worker> => {
      const host = `127.0.0.${++started}`;
      dns.records.set('shop.test', [...(dns.records.get('shop.test') ?? []), host]);
      const options = { peers: 'dns:shop.test', secret, host, port, dataDir: join(directory, host) };
      running.set(host, await startWorker(options, dns.nodeOptions));
      return running.get(host)!;
    };
    const old = await Promise.all([start(), start(), start()]);
    expect(await old[0].call('settled')).toBe('uninitialized');
    expect(await init()).toEqual({
      code: 0,
      output: expect.stringContaining('was created'),
    });

    const witness = await connect({ endpoints: [`dns:shop.test:${port}`], secret, sessionTtl: '60s' });
    onTestFinished(() => witness.close());
    const lock = await witness.acquire('held throughout');
    const tokens: number[] = [];
    // DNS keeps the addresses of stopped instances.
    for (const worker of old) {
      const fresh = await start();
      expect(await fresh.call('settled')).toBe('ready');
      await Promise.all([worker.call('close'), once(worker.child, 'exit')]);
      tokens.push(await fresh.call<number>('cycle', 'counter'));
    }

    const spare = await start();
    expect(await spare.call('settled')).toBe('ready');
    const before = await witness.status();
    const leader = before.members.find(({ name }) => name === before.leader);
    running.get(new URL(leader!.client!).hostname)!.child.kill('SIGKILL');
    tokens.push(await spare.call<number>('cycle', 'counter'));
    const areVotersAlive = async (): Promise<boolean> => {
      const voters = (await witness.status()).members.filter(({ role }) => role === 'voter');
      return voters.length === 3 && voters.every(({ name }) => name !== before.leader);
    };
    await until('three live voters', areVotersAlive, 30_000);

    expect(tokens).toEqual([...new Set(tokens)].sort((one, other) => one - other));
    expect((await witness.inspect(lock.name)).holders).toMatchObject([{ token: lock.token }]);
    expect(lock.held).toBe(true);
    const again = await init();
    expect(again.code).toBe(1);
    expect(again.output).toContain('which has a leader');
  },
  120_000,
);
