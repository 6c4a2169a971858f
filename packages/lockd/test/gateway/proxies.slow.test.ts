/** Runs the configurations of docs/deploy/proxies.md in the real proxies, in front of three real nodes. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get, request } from 'node:https';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import { freePorts, lockd, until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { canSign, TestAuthority } from '../support/certificates.ts';
import { TestNodes } from '../support/nodes.ts';

const PAGE = readFileSync(new URL('../../../../docs/deploy/proxies.md', import.meta.url), 'utf8');
const NAMES = ['n1', 'n2', 'n3'];

interface Proxy {
  readonly program: string;
  /** Wraps the snippet from the documentation into a complete configuration file. */
  readonly file: (documented: string, folder: string) => string;
  readonly args: (file: string, folder: string) => readonly string[];
  /** Changes the documented configuration so that the proxy does not forward WebSocket upgrades. */
  readonly withoutUpgrade: (documented: string) => string;
  /** Changes the documented configuration so that requests need the header `X-Key: open`. */
  readonly withKey: (documented: string) => string;
}

const PROXIES: readonly Proxy[] = [
  {
    program: 'nginx',
    file(documented, folder) {
      const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((each) => `${each}_temp_path ${folder};`);
      return `daemon off; master_process off; pid ${folder}/pid; error_log stderr; events {}
        http { access_log off; ${paths.join(' ')}\n${documented}}`;
    },
    args: (file, folder) => ['-e', 'stderr', '-p', folder, '-c', file],
    withoutUpgrade: (documented) => documented.replaceAll(/proxy_set_header (Upgrade|Connection) .*/g, ''),
    withKey: (documented) => documented.replace('proxy_http_version', 'if ($http_x_key != open) { return 403; } $&'),
  },
  {
    program: 'haproxy',
    file: (documented) => `global\n  maxconn 200\n${documented}`,
    args: (file) => ['-db', '-f', file],
    withoutUpgrade: (documented) => `${documented}  http-request del-header Upgrade\n`,
    withKey: (documented) => `${documented}  http-request deny unless { hdr(x-key) -m str open }\n`,
  },
];

describe.for(PROXIES)('behind $program', (proxy) => {
  const folders = [...(process.env['PATH'] ?? '').split(delimiter), '/usr/sbin'];
  const executable = folders.map((folder) => join(folder, proxy.program)).find((file) => existsSync(file));

  describe.runIf(executable !== undefined && canSign)(`if ${proxy.program} and openssl are installed`, () => {
    let folder: string;
    let authority: TestAuthority;
    let ca: Buffer;
    let cluster: TestNodes;
    let port: number;
    let nodePorts: number[];
    let stopProxy: () => Promise<void>;

    const urlAt = (at: number, path = '/locks/'): string => `wss://localhost:${at}${path}`;
    const startNode = (name: string): Promise<unknown> =>
      cluster.startNode(name, {
        listenClient: { host: '127.0.0.1', port: nodePorts[NAMES.indexOf(name)] as number },
        advertiseClient: urlAt(port, `/locks/${name}/`),
      });

    async function fetchText(at: number, path: string): Promise<{ status: number | undefined; body: string }> {
      const sent = get(`https://localhost:${at}${path}`, { ca, headers: { accept: 'text/html' }, agent: false });
      const [response] = await once(sent, 'response');
      return { status: response.statusCode, body: await text(response) };
    }

    /** Resolves with a function that stops the proxy. */
    async function startProxy(at: number, change = (documented: string) => documented): Promise<() => Promise<void>> {
      const documented = (new RegExp(`\`\`\`${proxy.program}\n([^\`]*)`).exec(PAGE)?.[1] ?? '')
        .replaceAll(/10\.0\.0\.(\d):7101/g, (_, node: string) => `127.0.0.1:${nodePorts[Number(node) - 1]}`)
        .replace(/:?\b443\b/, `127.0.0.1:${at}`)
        .replaceAll('/etc/ssl', folder);
      const file = join(folder, `${at}.conf`);
      writeFileSync(file, proxy.file(change(documented), folder));
      const child = spawn(executable as string, proxy.args(file, folder), { stdio: ['ignore', 'ignore', 'pipe'] });
      const output = text(child.stderr);
      await until(`${proxy.program} to listen`, async () => {
        if (child.exitCode !== null) throw new Error(await output);
        return fetchText(at, '/locks/readyz').catch(() => undefined);
      });
      return async () => {
        child.kill('SIGKILL');
        await output;
      };
    }

    async function startVariant(change: (documented: string) => string): Promise<number> {
      const [at = 0] = await freePorts(1);
      onTestFinished(await startProxy(at, change));
      return at;
    }

    async function connectTo(url: string, options: ConnectOptions = {}): Promise<LockClient> {
      const client = await connect({ endpoints: [url], tls: { ca }, ...options });
      onTestFinished(() => client.close());
      return client;
    }

    const command = (url: string, name: string, ...args: string[]): ReturnType<typeof lockd> =>
      lockd(...name.split(' '), '--endpoints', url, '--tls-ca', authority.ca, ...args);

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'lockd-proxy-'));
      authority = new TestAuthority();
      ca = readFileSync(authority.ca);
      const { cert, key } = authority.sign('proxy');
      writeFileSync(join(folder, 'example.com.pem'), Buffer.concat([readFileSync(cert), readFileSync(key)]));
      [port = 0, ...nodePorts] = await freePorts(4);
      cluster = await TestNodes.start(3);
      for (const name of NAMES) await cluster.stopNode(name);
      await Promise.all(NAMES.map(startNode));
      await until('all nodes to be ready', () =>
        [...cluster.nodes.values()].every((node) => node.status().isReady) ? true : undefined,
      );
      stopProxy = await startProxy(port);
    }, 120_000);

    afterAll(async () => {
      await stopProxy();
      await cluster.stop();
      authority.remove();
      rmSync(folder, { recursive: true, force: true });
    });

    test('behind a reverse proxy, lockd status reaches every node at that node’s own URL path', async () => {
      const { code, stdout } = await command(urlAt(port), 'status', '-o', 'json');
      expect(JSON.parse(stdout).nodes).toMatchObject(NAMES.map((name) => ({ name, reachable: true })));
      expect(code).toBe(0);
    });

    test.for([
      ['status', '--check'],
      ['run', 'job', '--', 'true'],
      ['ls'],
      ['inspect', 'job'],
      ['why', 'job'],
      ['member list'],
      ['finish-upgrade'],
      ['backup', 'FILE'],
    ])('the command lockd %s works through a reverse proxy with a path prefix', async ([name = '', ...args]) => {
      const { code, stderr } = await command(
        urlAt(port),
        name,
        ...args.map((arg) => arg.replace('FILE', join(folder, 'backup'))),
      );
      expect({ code, stderr }).toMatchObject({ code: 0 });
    });

    test('the dashboard is served through a reverse proxy with a path prefix', async () => {
      for (const path of ['/locks/', '/locks/n2/'])
        expect(await fetchText(port, path)).toEqual({ status: 200, body: expect.stringContaining('<script>') });
    });

    test('if a reverse proxy drops the Upgrade header, the errors of the SDK and the CLI name that header', async () => {
      const url = urlAt(await startVariant(proxy.withoutUpgrade));
      const cause = /HTTP 200 instead of a WebSocket upgrade.*Upgrade/;
      await expect(connectTo(url, { connectTimeout: '4s' })).rejects.toThrow(cause);
      expect(await command(url, 'member list')).toMatchObject({ code: 69, stderr: expect.stringMatching(cause) });
    });

    test('the SDK and the CLI can send a custom header that a reverse proxy requires', async () => {
      const url = urlAt(await startVariant(proxy.withKey));
      await expect(connectTo(url, { connectTimeout: '4s' })).rejects.toThrow(/HTTP 403.*`headers`/);
      await connectTo(url, { headers: { 'X-Key': 'open' } });
      for (const name of ['status', 'ls'])
        expect(await command(url, name, '--header', 'X-Key: open')).toMatchObject({ code: 0 });
    });

    test('if the URL of a reverse proxy lacks its trailing slash, the connection error names the redirect or the wrong path', async () => {
      const connecting = connectTo(urlAt(port, '/locks'), { connectTimeout: '4s' });
      await expect(connecting).rejects.toThrow(
        proxy.program === 'nginx' ? `a redirect to https://localhost:${port}/locks/` : 'the path is wrong',
      );
    });

    // Only nginx bans nodes. A skipped test would fail CI.
    test.each([proxy.program].filter((program) => program === 'nginx'))(
      'after a request has failed at every node, the next one is served',
      async () => {
        for (const name of NAMES) await cluster.stopNode(name);
        expect((await fetchText(port, '/locks/livez')).status).toBe(502);
        await Promise.all(NAMES.map(startNode));
        expect((await fetchText(port, '/locks/livez')).status).toBe(200);
        await cluster.leader();
      },
    );

    test('if the client of a waiting HTTP request disconnects, its request no longer competes for the lock', async () => {
      const client = await connectTo(urlAt(port));
      await client.acquire('busy');
      const headers = { 'content-type': 'application/json' };
      const waiting = request(`https://localhost:${port}/locks/v1/acquire`, {
        ca,
        method: 'POST',
        headers,
        agent: false,
      });
      waiting
        .on('error', () => {})
        .end(JSON.stringify({ name: 'busy', key: randomUUID(), leaseMs: 60_000, waitMs: 300_000 }));
      const waiters = async () =>
        (await client.inspect('busy')).waiters.filter(({ isSkipped }) => isSkipped !== true).length;
      await until('the waiter', async () => (await waiters()) === 1);
      waiting.destroy();
      await until('the end of the wait', async () => (await waiters()) === 0);
    });

    test('a lock held through a reverse proxy survives a restart of the proxy and the leader’s failure', async () => {
      const client = await connectTo(urlAt(port), { sessionTtl: '60s' });
      const lock = await client.acquire('kept');
      await stopProxy();
      stopProxy = await startProxy(port);
      const { name } = await cluster.leader();
      await cluster.stopNode(name);
      const rival = await connectTo(urlAt(port), { connectTimeout: '20s' });
      expect(await rival.tryLock('kept', { wait: '1s', timeout: '20s' })).toBeUndefined();
      await lock.release();
      expect((await rival.acquire('kept')).token).toBeGreaterThan(lock.token);
      // The proxy must not route the stopped node's path to another node.
      expect((await fetchText(port, `/locks/${name}/livez`)).status).toBeGreaterThanOrEqual(502);
    });
  });
});
