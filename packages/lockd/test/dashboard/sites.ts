/** The two kinds of clusters, as an application and an operator see them. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import { LockdProcess, neighbouringPorts, runCli, Subprocess, until } from '@lockd/testkit';
import { onTestFinished } from 'vitest';
import { realClock } from '../../src/support/clock.ts';
import { builtPackage, entryPoint, PACKAGE } from '../support/embedded.ts';
import { TestNodes } from '../support/nodes.ts';
import type { Tab, useBrowser } from './browser.ts';

type ClientOptions = Pick<ConnectOptions, 'prefix' | 'metadata' | 'sessionTtl'>;

interface List {
  /** The IDs are `t0`, `t1` and so on. */
  readonly count: number;
  readonly failing?: readonly string[];
}

export interface Site {
  /** The client is closed by `stop`. */
  connect(options?: ClientOptions): Promise<LockClient>;
  /** Starts a process that spreads `sync`, and resolves when it runs all items that do not fail. */
  spread(options: ClientOptions, list: List): Promise<Subprocess>;
  /** Resolves to all that the command prints. */
  lockd(...args: string[]): Promise<string>;
  open(view: string, width?: number): Promise<Tab>;
  stop(): Promise<void>;
}

type Browser = ReturnType<typeof useBrowser>;

const CLIENT = { sessionTtl: '5m', releaseTimeout: 200, onReleaseError: () => {} } as const;

async function printed(args: readonly string[], environment: NodeJS.ProcessEnv): Promise<string> {
  const { stdout, stderr } = await runCli(args, environment);
  return stdout + stderr;
}

async function startMember(entry: string, options: object, list: List): Promise<Subprocess> {
  const program = join(import.meta.dirname, 'spread-member.mjs');
  const member = new Subprocess(process.execPath, [program, entry, JSON.stringify({ options, ...list })]);
  onTestFinished(() => void member.child.kill('SIGKILL'));
  await member.event('running');
  return member;
}

/** Three nodes. The dashboard and the CLI use a follower. */
export async function standaloneSite(browser: Browser): Promise<Site> {
  const cluster = await TestNodes.start(3, {}, { clock: realClock });
  const node = await cluster.follower();
  const clients: LockClient[] = [];
  const site: Site = {
    async connect(options) {
      const client = await connect({ endpoints: [node.clientUrl], ...CLIENT, ...options });
      clients.push(client);
      return client;
    },
    spread: (options, list) => startMember(entryPoint('client'), { endpoints: [node.clientUrl], ...options }, list),
    lockd: (...args) => printed(args, { LOCKD_ENDPOINTS: node.clientUrl }),
    open: (view, width = 1200) => browser.open(node, { view, width }),
    async stop() {
      await Promise.all(clients.map((client) => client.close({ force: true })));
      await cluster.stop();
    },
  };
  await awaitLevel(await site.connect());
  return site;
}

/** Three instances, and `lockd dashboard`. */
export async function embeddedSite(browser: Browser): Promise<Site> {
  const { embed } = await builtPackage();
  const directory = mkdtempSync(join(tmpdir(), 'lockd-site-'));
  const first = await neighbouringPorts(103);
  const ports = [first, first + 1, first + 2];
  const [peers, secret] = [ports.map((port) => `127.0.0.1:${port}`).join(), 's'.repeat(32)];
  const environment = { LOCKD_PEERS: peers, LOCKD_SECRET: secret };
  const clients: Awaited<ReturnType<typeof embed>>[] = [];
  const instanceAt = (port: number) => ({ peers, secret, port, dataDir: join(directory, String(port)) });
  const connectNext: Site['connect'] = async (options) => {
    const client = await embed({ ...instanceAt(first + (clients.length % ports.length)), ...CLIENT, ...options });
    clients.push(client);
    return client;
  };
  while (clients.length < ports.length) await connectNext();
  await clients[0]?.cluster.init();
  await Promise.all(clients.map((client) => client.cluster.settled()));
  await awaitLevel(await connectNext());
  const command = new LockdProcess(['dashboard', '-o', 'json'], environment);
  const { url, key } = await command.event<{ url: string; key: string }>('ready');
  return {
    connect: connectNext,
    spread: (options, list) => startMember(PACKAGE, { ...instanceAt(first), ...options }, list),
    lockd: (...args) => printed(args, environment),
    async open(view, width = 1200) {
      const tab = await browser.open({ clientUrl: url }, { view, width });
      await tab.page.getByLabel('Key').fill(key);
      await tab.page.keyboard.press('Enter');
      return tab;
    },
    async stop() {
      await command.stop();
      await Promise.all(clients.map((client) => client.close({ force: true, handover: 0 })));
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

async function awaitLevel(client: LockClient): Promise<void> {
  await until('the latest level', async () => ((await client.status()).level ?? 0) >= 4);
}
