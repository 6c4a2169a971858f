/** Installs the packed archive into copies of examples/frameworks, and runs them as their guides describe. */

import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  type DatabaseServer,
  installedServers,
  type ServerProgram,
  startServer,
} from '../../examples/databases/src/servers.ts';
import { freePorts, jsonLines, lockd, neighbouringPorts, Subprocess, until } from '../../tools/testkit/index.ts';
import { codeSpansOf, pages } from '../documentation/pages.ts';
import { installable } from './archive.ts';

const EXAMPLES = fileURLToPath(new URL('../../examples/frameworks', import.meta.url));
const SECRET = 's'.repeat(32);
/** The period of the examples' job. */
const TICK_MS = 5000;
const WAIT_MS = 120_000;
const BUILD_MS = 600_000;
/**
 * A minimal environment, without vitest's NODE_ENV and without the variables of any hosting platform that CI runs on.
 */
const ENVIRONMENT = { PATH: process.env['PATH'] ?? '', NEXT_TELEMETRY_DISABLED: '1' };

const execute = promisify(execFile);
let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'lockd-frameworks-'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));

async function install(example: string, ...libraries: string[]): Promise<string> {
  const cwd = join(mkdtempSync(join(folder, 'project-')), example);
  cpSync(join(EXAMPLES, example), cwd, { recursive: true });
  if (example === 'nestjs') addVariables(cwd);
  await execute('npm', ['install', '--no-audit', '--no-fund', '--include=dev', installable, ...libraries], { cwd });
  return cwd;
}

/** Gives the NestJS example the variables that the one for Next.js has, through which these tests control it. */
function addVariables(cwd: string): void {
  const call = "await fetch([process.env.WORK_URL, what].join('/'), { method: 'POST', signal });";
  for (const [file, shown, replacement] of [
    ['app.module.ts', 'LOCKD_SECRET', '$&, port: process.env.LOCKS_PORT, dataDir: process.env.LOCKD_DATA_DIR'],
    ['app.module.ts', 'handover:', 'drain: Number(process.env.DRAIN_MS ?? 3000), $&'],
    ['work.ts', '{ token }', '{ token, signal }'],
    ['work.ts', '\n}', `\nif (process.env.WORK_URL) ${call}$&`],
  ] as const) {
    const path = join(cwd, 'src', file);
    const text = readFileSync(path, 'utf8');
    expect(text).toContain(shown);
    writeFileSync(path, text.replace(shown, replacement));
  }
}

/** Builds an example. `LOCKD_PEERS` is not set, so the build fails if it calls `embed`. */
async function build(cwd: string, ...flags: string[]): Promise<void> {
  await execute('npm', ['run', 'build', '--', ...flags], { cwd, env: ENVIRONMENT }).catch(
    (error: Error & { readonly stdout: string }) => expect.fail(`${error.message}\n${error.stdout}`),
  );
}

/** One instance of an example. */
class Application {
  output = '';
  readonly child: ChildProcess;
  readonly #port: number;

  /**
   * Starts a package.json script directly, so that signals reach it without passing through npm. Uses `port` for lockd,
   * and `port + 2` for HTTP.
   */
  constructor(cwd: string, script: string, port: number, settings: Record<string, string>) {
    this.#port = port + 2;
    const { scripts } = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8')) as {
      scripts: Record<string, string>;
    };
    const env = {
      ...ENVIRONMENT,
      PATH: `${join(cwd, 'node_modules/.bin')}:${ENVIRONMENT.PATH}`,
      HOSTNAME: '127.0.0.1',
      PORT: String(this.#port),
      LOCKS_PORT: String(port),
      LOCKD_DATA_DIR: mkdtempSync(join(folder, 'data-')),
      // A job must be able to outlast a tick during the shutdown.
      DRAIN_MS: String(3 * TICK_MS),
      ...settings,
    };
    const [name = '', ...flags] = script.split(' ');
    this.child = spawn([scripts[name], ...flags].join(' '), { cwd, env, shell: true, detached: true });
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.on('data', (chunk: Buffer) => {
        this.output += chunk.toString();
      });
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') console.log(this.output);
      if (this.isRunning) process.kill(-(this.child.pid as number), 'SIGKILL');
    });
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Sends a POST on a connection of its own. Resolves to undefined if that fails. */
  async post(path: string): Promise<{ readonly token?: number; readonly isEdited?: boolean } | undefined> {
    try {
      const sent = request({ host: '127.0.0.1', port: this.#port, method: 'POST', path, agent: false }).end();
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      const text = Buffer.concat(await response.toArray()).toString();
      return (response.statusCode ?? 0) < 300 ? (JSON.parse(text) as object) : {};
    } catch {
      return undefined;
    }
  }

  async serves(): Promise<void> {
    await until('an order', async () => (await this.post('/orders'))?.token, WAIT_MS);
  }
}

/** The service that the examples' `work` calls. A job or an order lasts until the test answers its call. */
async function startWorkService() {
  const calls: { readonly path: string; readonly response: ServerResponse }[] = [];
  const server = createServer(({ url: path = '' }, response) => {
    // Leave the old instance's calls unanswered, so that the test decides when its work ends.
    if (!path.startsWith('/old/')) response.end();
    calls.push({ path, response });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const called = (prefix: string) => until(prefix, () => calls.find(({ path }) => path.startsWith(prefix)), WAIT_MS);
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, calls, called };
}

/** Replaces the only voter while it runs a job and serves a request. Resolves to its exit code or signal. */
async function deployDuringJob(cwd: string): Promise<number | string | null> {
  const [work, port] = await Promise.all([startWorkService(), neighbouringPorts(102)]);
  const peers = `127.0.0.1:${port},127.0.0.1:${port + 1}`;
  const flags = ['--peers', peers, '--secret', SECRET];
  const start = (name: string, own: number): Application =>
    new Application(cwd, 'start', own, { LOCKD_PEERS: peers, LOCKD_SECRET: SECRET, WORK_URL: `${work.url}/${name}` });

  const old = start('old', port);
  await until('the first instance', () => old.post('/'), WAIT_MS);
  expect(await lockd('init', '--force', ...flags)).toMatchObject({ code: 0 });
  const job = await work.called('/old/report/');
  const key = job.path.slice('/old/report/'.length);
  const successor = start('new', port + 1);
  await successor.serves();
  const ordered = old.post('/orders');
  const order = await work.called('/old/order');

  old.output = '';
  old.child.kill('SIGTERM');
  await until('the end of listening', async () => (await old.post('/')) === undefined, WAIT_MS);
  // Launchers often repeat the signal.
  old.child.kill('SIGTERM');
  order.response.end();
  expect(await ordered).toEqual({ token: expect.any(Number) });
  // Wait long enough for at least one tick to become due during the shutdown.
  await sleep(TICK_MS + 1000);
  expect(old.isRunning).toBe(true);
  job.response.end();
  await until('the exit', () => !old.isRunning, WAIT_MS);
  // This test has kept the job running beyond its next tick.
  expect(old.output.replaceAll(/.*(?:\[LOCKD_SCHEDULE_LONG_RUN\]|--trace-warnings).*\n/g, '')).toBe('');

  await work.called('/new/report/');
  const { stdout } = await lockd('inspect', 'report', '-o', 'json', ...flags);
  expect(JSON.parse(stdout)).toMatchObject({ completions: expect.arrayContaining([expect.objectContaining({ key })]) });
  expect(work.calls.map(({ path }) => path).filter((path) => path.endsWith(key))).toEqual([job.path]);
  return old.child.exitCode ?? old.child.signalCode;
}

/**
 * Runs the example in development mode, and edits its files until a response shows the edit. Resolves to the number of
 * open sessions after that.
 */
async function sessionsAfterEdit(cwd: string, script: string, setup: string, handler: string): Promise<unknown> {
  const port = await neighbouringPorts(3);
  const dataDir = mkdtempSync(join(folder, 'data-'));
  const application = new Application(cwd, script, port, { LOCKD_PEERS: 'this-machine', LOCKD_DATA_DIR: dataDir });
  await application.serves();
  for (const path of [join(cwd, setup), join(cwd, handler)]) {
    const text = readFileSync(path, 'utf8');
    onTestFinished(() => writeFileSync(path, text));
    writeFileSync(path, `${text.replace('{ token:', '{ isEdited: true, token:')}\nconsole.log('edited');\n`);
  }
  await until('the edit', async () => (await application.post('/orders'))?.isEdited, WAIT_MS);
  const flags = ['--peers', 'this-machine', '--port', String(port), '--data-dir', dataDir];
  const { nodes } = JSON.parse((await lockd('status', '-o', 'json', ...flags)).stdout) as {
    nodes: { sessions: number }[];
  };
  return nodes[0]?.sessions;
}

/** Adds the modules and providers of frameworks-connections.cjs to the AppModule of the built NestJS example. */
function addConnections(dist: string): void {
  cpSync(join(import.meta.dirname, 'frameworks-connections.cjs'), join(dist, 'connections.cjs'));
  const spans = codeSpansOf(pages.get('docs/guides/nestjs.md') ?? '');
  const workerHook = spans.find((span) => span.includes('this.worker.close()')) ?? '';
  const path = join(dist, 'app.module.js');
  const text = readFileSync(path, 'utf8')
    .replace(/imports: \[([^\]]*)\]/, '...arrange($1)')
    .replace('providers: [ReportsService],', '');
  const head = `import { setTimeout as sleep } from 'node:timers/promises';
    import connections from './connections.cjs';
    const arrange = (module) => connections.arrange(module, ReportsService, { ${workerHook} });`;
  writeFileSync(path, `${head}\n${text}`);
}

describe('Next.js', { timeout: BUILD_MS }, () => {
  let project: string;
  beforeAll(async () => {
    project = await install('nextjs');
  }, BUILD_MS);

  // Other distribution tests also bundle lockd with webpack.
  test.each(['--turbopack', '--webpack'])(
    'a Next.js application built with the bundler flag %s finishes its job and request on SIGTERM, and hands the cluster over to its replacement',
    async (bundler) => {
      await build(project, bundler);
      // As in a container image, the output runs in another place, and the project no longer exists.
      const deployed = mkdtempSync(join(folder, 'deployed-'));
      cpSync(join(project, 'package.json'), join(deployed, 'package.json'));
      cpSync(join(project, '.next/standalone'), join(deployed, '.next/standalone'), {
        recursive: true,
        verbatimSymlinks: true,
      });
      renameSync(project, `${project}.hidden`);
      onTestFinished(() => renameSync(`${project}.hidden`, project));
      expect(await deployDuringJob(deployed)).toBe(0);
    },
  );

  test('hot reloading in Next.js does not leak a lockd session', async () => {
    expect(await sessionsAfterEdit(project, 'dev --hostname 127.0.0.1', 'lib/locks.js', 'app/orders/route.js')).toBe(1);
  });
});

describe('NestJS', { timeout: BUILD_MS }, () => {
  let project: string;
  beforeAll(async () => {
    project = await install('nestjs');
    await build(project);
  }, BUILD_MS);

  test('a NestJS application finishes its job and request on SIGTERM, and hands the cluster over to its replacement', async () => {
    // After its shutdown hooks, NestJS raises the signal again, so the process ends with SIGTERM instead of an exit
    // code.
    expect(await deployDuringJob(project)).toBe('SIGTERM');
  });

  test('the unit test of the NestJS example passes without a warning', async () => {
    const output = await execute('npm', ['test'], { cwd: project, env: ENVIRONMENT });
    expect(output.stdout).toContain('pass 1');
    expect(output.stderr).not.toContain('Warning');
  });

  test('a NestJS restart in watch mode does not leak a lockd session', async () => {
    expect(await sessionsAfterEdit(project, 'dev', 'dist/app.module.js', 'dist/orders.controller.js')).toBe(1);
  });
});

const postgres = installedServers().find(({ name }) => name === 'PostgreSQL');
const hasServers = postgres !== undefined && spawnSync('redis-server', ['--version']).error === undefined;
const isSkipped = !hasServers && process.env['CI_REQUIRE_ALL'] !== '1';

describe.skipIf(isSkipped)('NestJS with TypeORM and BullMQ (needs PostgreSQL and Redis)', { timeout: BUILD_MS }, () => {
  let project: string;
  let database: DatabaseServer;
  let redis: Subprocess;
  let redisPort: number;

  beforeAll(async () => {
    const libraries = ['@nestjs/typeorm@12', 'typeorm@1', 'pg@8', '@nestjs/bullmq@12', 'bullmq@6', 'ioredis@6'];
    project = await install('nestjs', ...libraries);
    await build(project);
    addConnections(join(project, 'dist'));
    database = await startServer(postgres as ServerProgram);
    [redisPort] = (await freePorts(1)) as [number];
    redis = new Subprocess('redis-server', ['--bind', '127.0.0.1', '--port', `${redisPort}`, '--save', ''], {
      cwd: folder,
    });
    await redis.until('Redis to start', () => redis.stdout.includes('Ready to accept connections'));
  }, BUILD_MS);
  afterAll(() => Promise.all([database?.stop(), redis?.stop()]));

  const arrangements = [false, true].flatMap((isFirst) => [false, true].map((isNested) => ({ isFirst, isNested })));
  test.each(arrangements)(
    'with LockdModule arranged as %j, a message, a request and a running item all finish during the shutdown',
    async (arrangement) => {
      const application = new Application(project, 'start', await neighbouringPorts(3), {
        LOCKD_PEERS: 'this-machine',
        ARRANGEMENT: JSON.stringify({ ...arrangement, database: database.socket, redis: redisPort }),
      });
      const reported = (event: string) => until(event, () => application.output.includes(`"${event}"`), WAIT_MS);
      await application.serves();
      const late = application.post('/late');
      await Promise.all(['message-started', 'request-started'].map(reported));
      application.child.kill('SIGTERM');
      await Promise.all([late, once(application.child, 'close')]);
      const events = ['message', 'request', 'TypeORM', 'BullMQ', 'pool'];
      // The stopped worker must not start the message that the item adds.
      expect(jsonLines(application.output).slice(2)).toEqual(events.map((event) => ({ event, outcome: 'ok' })));
      expect(application.child.signalCode).toBe('SIGTERM');
    },
  );
});
