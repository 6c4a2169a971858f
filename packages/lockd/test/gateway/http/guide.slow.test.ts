/** Runs the examples of the HTTP guide and reference with the real curl, Python and nginx. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { HttpClient } from '../../support/http-client.ts';
import { TestNodes } from '../../support/nodes.ts';

const read = (page: string): string => readFileSync(new URL(`../../../../../docs/${page}`, import.meta.url), 'utf8');
const guide = `${read('guides/http.md')}${read('deploy/proxies.md').split('## HTTP API')[1]}`;
// Debian installs nginx in /usr/sbin.
const env = { ...process.env, no_proxy: '*', PATH: `${process.env['PATH']}:/usr/sbin` };
const isInstalled = (program: string, flag: string): boolean => spawnSync(program, [flag], { env }).status === 0;
const run = (program: string, script: string) => promisify(execFile)(program, ['-c', script], { env });

/** Starts three nodes. `example` returns a code block of the guide with their addresses, the leader's first. */
async function setUp() {
  const nodes = await TestNodes.start(3);
  onTestFinished(() => nodes.stop());
  const leader = await nodes.leader();
  const ordered = [leader, ...[...nodes.nodes.values()].filter((node) => node !== leader)];
  const hosts = ordered.map(({ clientUrl }) => new URL(clientUrl).host);
  const example = (language: string): string =>
    (new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'ms').exec(guide)?.[1] ?? '').replaceAll(
      /127\.0\.0\.1:710([123])/g,
      (_, number: string) => hosts[Number(number) - 1] as string,
    );
  const follower = new HttpClient((await nodes.follower()).clientUrl);
  const waiters = (name: string, count: number) =>
    until(`${count} waiters`, async () => (await follower.inspect(name)).body['waiterCount'] === count);
  const openWaits = (count: number) =>
    until(`${count} open waits`, async () => {
      const pages = [...nodes.nodes.values()].map(({ clientUrl }) => new HttpClient(clientUrl).send('GET', '/metrics'));
      const counts = (await Promise.all(pages)).map(({ body }) =>
        /^lockd_http_waits (\d+)/m.exec(String(body['content'])),
      );
      return counts.reduce((sum, match) => sum + Number(match?.[1]), 0) === count;
    });
  return { example, follower, waiters, openWaits, stopLeader: () => nodes.stopNode(leader.name) };
}

test.skipIf(!isInstalled('curl', '--version') || !isInstalled('openssl', 'version'))(
  'the curl example of the HTTP guide prints the output that its comments show',
  async () => {
    const script = (await setUp()).example('sh');
    const patterns = [...script.matchAll(/^# (.*)/gm)].map(([, shown = '']) =>
      shown
        .replaceAll(/[[\]{}]/g, '\\$&')
        .replaceAll('…', '.+')
        .replaceAll(/\d{16}/g, '\\d{16}'),
    );
    expect(patterns).toHaveLength(4);
    expect((await run('sh', script)).stdout).toMatch(new RegExp(`^${patterns.join('\n')}\n$`));
  },
);

test.skipIf(!isInstalled('python3', '--version'))(
  'the Python example of the HTTP guide gets and releases a lock although its node stops during the wait',
  async () => {
    const { example, follower, waiters, openWaits, stopLeader } = await setUp();
    await follower.acquire('invoice:7', 'holder');
    const output = run('python3', example('python'));
    await waiters('invoice:7', 1);
    await stopLeader();
    await openWaits(1);
    await until('the release', async () => (await follower.release('invoice:7', 'holder')).status === 200);
    expect((await output).stdout).toMatch(/^fencing token \d{16}, \d+ s left\n$/);
    expect((await follower.inspect('invoice:7')).body).toMatchObject({ holderCount: 0, waiterCount: 0 });
  },
);

async function startNginx(configuration: string): Promise<HttpClient> {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-nginx-'));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`);
  const main = 'daemon off; master_process off; pid nginx.pid; error_log error.log; events {}';
  const http = `access_log off; ${paths.join(' ')} ${configuration.replace('127.0.0.1:8080', address)}`;
  writeFileSync(join(directory, 'nginx.conf'), `${main} http { ${http} }`);
  const nginx = spawn('nginx', ['-p', directory, '-c', 'nginx.conf'], { env, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(nginx, 'exit');
  onTestFinished(async () => {
    nginx.kill();
    await exited;
    rmSync(directory, { recursive: true, force: true });
  });
  const proxy = new HttpClient(`http://${address}`);
  await until('nginx', () => proxy.inspect('a').catch(() => undefined));
  return proxy;
}

test.skipIf(!isInstalled('nginx', '-v'))(
  'behind nginx, HTTP waiters get a lock in order although one disconnects and the leader stops',
  async () => {
    const { example, waiters, openWaits, stopLeader } = await setUp();
    const proxy = await startNginx(example('nginx'));
    const { token } = (await proxy.acquire('a', 'holder')).body;
    expect((await proxy.acquire('a', 'other')).status).toBe(409);
    expect((await proxy.acquire('a', 'other', { leaseMs: 1 })).body['field']).toBe('leaseMs');
    expect((await proxy.with({ headers: { host: 'rebound.example' } }).inspect('a')).status).toBe(403);

    const leaving = new AbortController();
    const gone = proxy.with({ signal: leaving.signal }).acquire('a', 'gone', { waitMs: 25_000 });
    await waiters('a', 1);
    // nginx uses round robin, so one of these waits at the leader.
    const waits = new Map<string, Promise<{ readonly status: number }>>();
    for (const key of ['first', 'second', 'third']) {
      waits.set(key, proxy.acquire('a', key, { waitMs: 25_000 }));
      await waiters('a', waits.size + 1);
    }
    leaving.abort();
    await expect(gone).rejects.toThrow('aborted');
    await openWaits(3);
    await stopLeader();
    await openWaits(3);

    expect((await proxy.extend('a', 'holder')).body['token']).toBe(token);
    await proxy.release('a', 'holder');
    for (const [key, wait] of waits) {
      expect((await wait).status).toBe(200);
      expect((await proxy.release('a', key)).body).toEqual({ released: true });
    }
    expect((await proxy.inspect('a')).body).toMatchObject({ holderCount: 0, waiterCount: 1 });
  },
);
