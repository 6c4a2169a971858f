// Type-checks the program of docs/guides/web-service.md against the packed archive, and runs it with PostgreSQL.

import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { installedServers, startServer } from '../../examples/databases/src/servers.ts';
import { root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { jsonLines, reservePorts, Subprocess, until } from '../../tools/testkit/index.ts';
import { installable } from './archive.ts';
import { binary, write } from './installs/programs.ts';

const GUIDE = readFileSync(join(root, 'docs/guides/web-service.md'), 'utf8');
const MONITORING = readFileSync(join(root, 'docs/operate/monitoring.md'), 'utf8');
const TELEMETRY = [
  'api@1.10',
  'sdk-trace@3',
  'context-async-hooks@3',
  'instrumentation-http@0.303',
  'instrumentation-pg@0.80',
];
const SECRET = 's'.repeat(32);
const WAIT_MS = 120_000;
/** The level of pino. */
const WARN = 40;
const postgres = installedServers().find(({ name }) => name === 'PostgreSQL');

let work;
let project;
let server;
let pool;

const databaseVariables = () => ({ PGHOST: server.socket, PGPORT: '5432', PGUSER: 'postgres', PGDATABASE: 'postgres' });
const eventually = (what, look) => until(what, look, WAIT_MS, 100);

/** Gives the service its own port and shorter times, and the traces and metrics of the page on monitoring. */
function instrumented(files) {
  const shown = (pattern) => pattern.exec(MONITORING)[0];
  const options = `port: process.env.LOCKS_PORT, sessionTtl: 5000, ${shown(/tracer: \S+/)},`;
  const route = shown(/^app\.get\('\/metrics'.*\n/m);
  const service = files['service.ts'].replace('autoInit:', `${options} $&`).replace('0 3 * * *', '*/5 * * * * *');
  return {
    ...files,
    'service.ts': shown(/^import \{ trace .*\n/m) + service,
    'app.ts': shown(/^import \{ register .*\n/m) + files['app.ts'].replace('app.get(', `${route}$&`),
  };
}

/** One process of the service. It uses `port` for lockd, and `port + 3` for HTTP. */
class Instance extends Subprocess {
  constructor(framework, port, peers) {
    const env = {
      ...databaseVariables(),
      ...{ HOST: '127.0.0.1', PORT: port + 3, HOME: join(work, String(port)) },
      ...{ LOCKD_PEERS: peers, LOCKD_SECRET: SECRET, LOCKS_PORT: port },
    };
    const stdio = ['ignore', 'pipe', 'pipe', 'ipc'];
    super(process.execPath, ['--import', './observer.cjs', `${framework}.ts`], { cwd: project, env, stdio });
    this.port = port;
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail')
        console.log(
          port,
          this.log.filter(({ reqId }) => !reqId),
          this.stderr,
        );
      this.child.kill('SIGKILL');
      return this.exited;
    });
  }

  get log() {
    return jsonLines(this.stdout);
  }

  /** What plugins.cjs has reported. */
  get events() {
    return this.log.flatMap(({ event }) => event ?? []);
  }

  /** The status is 0 if the connection fails. */
  async request(method, path) {
    try {
      const response = await fetch(`http://127.0.0.1:${this.port + 3}${path}`, {
        method,
        headers: { connection: 'close' },
      });
      return { status: response.status, text: await response.text() };
    } catch {
      return { status: 0, text: '' };
    }
  }

  credit = (id) => this.request('POST', `/credit/${id}`);
  metrics = async () => (await this.request('GET', '/metrics')).text;
  ready = () => eventually('readiness', async () => (await this.request('GET', '/readyz')).status === 200);
  logged = (code) => eventually(code, () => this.log.find((line) => line.code === code));

  /** Sends a message to the observer, and resolves to its answer. */
  async ask(message) {
    this.child.send(message);
    return (await once(this.child, 'message', { signal: AbortSignal.timeout(WAIT_MS) }))[0];
  }

  /** Resolves to the exit code. */
  shutDown() {
    this.child.kill('SIGTERM');
    return this.ended(WAIT_MS);
  }
}

/** Keeps crediting one account through each of `instances`, also through one that replaces it in the array. */
function startCustomers(instances) {
  const balances = [];
  const failures = [];
  const stopping = new AbortController();
  const running = instances.map(async (_, index) => {
    while (!stopping.signal.aborted) {
      const response = await instances[index].credit('shared');
      if (response.status === 200) balances.push(JSON.parse(response.text).balance);
      else failures.push(response);
      await sleep(100);
    }
  });
  onTestFinished(() => stopping.abort());
  return {
    balances,
    failures,
    progress(from = balances.length) {
      return eventually('ten more credits', () => balances.length >= from + 10);
    },
    stop() {
      stopping.abort();
      return Promise.all(running);
    },
  };
}

/** Waits until the metrics of the application show three ready voters, and one leader. */
async function untilHealthy(instances) {
  await eventually('a healthy cluster', async () => {
    const lines = (await Promise.all(instances.map(({ metrics }) => metrics()))).join('').split('\n');
    const count = (series) => lines.filter((line) => line === `lockd_${series} 1`).length;
    const series = ['instance_state{state="ready"}', 'instance_role{role="voter"}', 'raft_is_leader'];
    return series.map(count).join() === '3,3,1' && count('failure_tolerance') > 0;
  });
}

/** Returns a function that lists the warnings about peers from now on. Call it before a start: a slow one may cause some. */
function watchPeerWarnings(instances) {
  const seen = instances.map(({ log }) => log.length);
  return () =>
    instances.flatMap(({ log }, index) => log.slice(seen[index])).filter(({ level, peer }) => level >= WARN && peer);
}

/** Lets a tick succeed and another one fail, and checks their traces, those of the requests, and the log. */
async function checkTelemetry(instances) {
  const spans = async () => (await Promise.all(instances.map((instance) => instance.ask('spans')))).flat();
  const spanWith = (key, value) => eventually(value, async () => (await spans()).find((span) => span[key] === value));
  const traceOf = async ({ traceId }) => (await spans()).filter((span) => span.traceId === traceId);
  const namesIn = async (span) => (await traceOf(span)).map(({ name }) => name.replace(/ postgres$/, ''));
  const queries = (...own) => ['BEGIN', ...own, 'COMMIT'].map((word) => `pg.query:${word}`);

  const tick = await spanWith('lockd.outcome', 'succeeded');
  expect(tick).toMatchObject({ name: 'lockd run report', 'lockd.name': 'report', isRoot: true });
  expect(await namesIn(tick)).toEqual(expect.arrayContaining(queries('INSERT')));
  const wait = await spanWith('lockd.outcome', 'granted');
  expect(wait).toMatchObject({ name: 'lockd wait', 'lockd.name': 'account:shared', isRoot: false });
  expect(await namesIn(wait)).toEqual(expect.arrayContaining(['POST', ...queries('SELECT', 'INSERT')]));

  await pool.query('ALTER TABLE reports RENAME TO hidden');
  const failed = await spanWith('error.type', '42P01');
  const warning = await eventually('the warning', () =>
    instances.flatMap(({ log }) => log).find(({ msg }) => msg.includes('"reports" does not exist')),
  );
  await pool.query('ALTER TABLE hidden RENAME TO reports');
  expect(warning).toMatchObject({ level: WARN, code: 'LOCKD_UNHANDLED_ERROR' });
  const run = (await traceOf(failed)).find(({ isRoot }) => isRoot);
  expect([run['lockd.outcome'], run['error.type'], run.status]).toEqual(['failed', '42P01', { code: 2 }]);
  const roots = new Set((await spans()).flatMap(({ name, isRoot }) => (isRoot ? name : [])));
  expect(roots).toEqual(new Set(['GET', 'POST', 'lockd run report']));
}

/** Starts the Fastify service with plugins.cjs, and registers its plugins before the line that begins with `line`. */
async function startWithPlugins(line) {
  const read = (name) => readFileSync(join(project, name), 'utf8');
  const app = read('app.ts')
    .replace('await app.register(postgres)', '')
    .replace('return app', 'addWork(app, service);\n$&')
    .replace(line, 'await registerPlugins(app);\n$&');
  write(project, '.', {
    'app-with-plugins.ts': `import { addWork, registerPlugins } from './plugins.cjs';\n${app}`,
    'with-plugins.ts': read('fastify.ts').replace('./app.ts', './app-with-plugins.ts'),
  });
  const instance = new Instance('with-plugins', await reservePorts(4), 'this-machine');
  await instance.event('item-started', WAIT_MS);
  return instance;
}

describe.skipIf(postgres === undefined && process.env.CI_REQUIRE_ALL !== '1')('the guide (needs PostgreSQL)', () => {
  beforeAll(async () => {
    work = mkdtempSync(join(tmpdir(), 'lockd-service-'));
    const files = [...GUIDE.matchAll(/^```\w+\n\/\/ (\S+)\n(.*?)^```/gms)].map(([, name, text]) => [name, text]);
    project = write(work, 'service', {
      ...instrumented(Object.fromEntries(files)),
      'package.json': '{ "type": "module" }',
    });
    for (const name of ['observer.cjs', 'plugins.cjs'])
      cpSync(join(import.meta.dirname, `web-service-${name}`), join(project, name));
    const libraries = [...GUIDE.matchAll(/^npm install (?:-D )?(.*)/gm)].flatMap(([, names]) => names.split(' '));
    const telemetry = ['prom-client@15', ...TELEMETRY.map((name) => `@opentelemetry/${name}`)];
    await execute(
      'npm',
      ['install', '--no-audit', '--ignore-scripts', installable, ...libraries, ...telemetry],
      project,
    );
    await execute(binary(project, 'tsc'), [], project);
    server = await startServer(postgres);
    await execute(process.execPath, ['migrate.ts'], project, databaseVariables());
    const { Pool } = createRequire(join(project, 'package.json'))('pg');
    pool = new Pool({ host: server.socket, port: 5432, user: 'postgres', database: 'postgres' });
  });
  afterAll(async () => {
    await pool?.end();
    await server?.stop();
    rmSync(work, { recursive: true, force: true });
  });

  test('its unit test passes without a database or a warning', async () => {
    const output = await execute(process.execPath, ['--test'], project, { PGHOST: work });
    expect(output).toContain('pass 1');
    expect(output).not.toContain('Warning');
  });

  test('three instances lose no acknowledged write in a rolling restart, a crash and two pauses', async () => {
    const first = await reservePorts(103);
    const peers = [0, 1, 2].map((index) => `127.0.0.1:${first + index}`).join();
    const start = (index) => new Instance('fastify', first + index, peers);
    const instances = [0, 1].map(start);
    await Promise.all(instances.map(({ ready }) => ready()));
    const refused = await instances[0].credit('shared');
    expect(refused.status).toBe(503);
    expect(await instances[0].metrics()).toContain('lockd_instance_state{state="uninitialized"} 1');
    instances.push(start(2));
    await instances[0].logged('LOCKD_NEW_CLUSTER');
    await untilHealthy(instances);
    const customers = startCustomers(instances);
    await customers.progress();
    await checkTelemetry(instances);

    for (const index of [0, 1, 2]) {
      const warningsOfStop = watchPeerWarnings(instances);
      expect(await instances[index].shutDown()).toBe(0);
      if (index === 0) await eventually('a long absence', () => instances[1].stdout.includes('waiting for a peer'));
      await customers.progress();
      expect(warningsOfStop()).toEqual([]);
      instances[index] = start(index);
      await untilHealthy(instances);
      await customers.progress();
    }

    const warningsOfCrash = watchPeerWarnings(instances);
    await instances[0].ask({ signal: 'SIGKILL', before: 'COMMIT', after: 'INSERT' });
    await instances[0].exited;
    await customers.progress();
    expect(warningsOfCrash()).not.toEqual([]);
    instances[0] = start(0);

    // The first holder is paused before its guard, and the second between its read and its write.
    for (const [index, before] of ['BEGIN', 'INSERT'].entries()) {
      await untilHealthy(instances);
      await instances[index + 1].ask({ signal: 'SIGSTOP', before });
      await customers.progress();
      instances[index + 1].child.kill('SIGCONT');
    }
    await instances[1].logged('LOCKD_STALE_TOKEN');
    for (const paused of instances.slice(1)) await paused.logged('LOCKD_LOST');
    await untilHealthy(instances);
    await customers.progress();
    await customers.stop();

    // After a lost write, two customers would have been given the same balance.
    const { balances, failures } = customers;
    const { rows } = await pool.query("SELECT balance FROM accounts WHERE id = 'shared'");
    expect(new Set(balances).size).toBe(balances.length);
    expect(rows[0].balance).toBeGreaterThanOrEqual(Math.max(...balances));
    // Fastify has its own text for a request that arrives while it closes.
    const harmless = /^(?:|\{"requestId":"[\w-]+"\}|.*"message":"Service Unavailable".*)$/;
    expect([refused, ...failures].filter(({ text }) => !harmless.test(text))).toEqual([]);
    console.log(`${balances.length} credits were acknowledged, and the balance is ${rows[0].balance}`);
  });

  test.for([
    ['first', 'const locks ='],
    ['last', 'const service ='],
  ])('plugins that are registered %s close after the open request and the running item', async ([order, line]) => {
    const instance = await startWithPlugins(line);
    const late = fetch(`http://127.0.0.1:${instance.port + 3}/late/${order}`, { method: 'POST' });
    await instance.event('request-open', WAIT_MS);
    expect(await instance.shutDown()).toBe(0);
    const response = await late;
    expect([response.status, await response.text()]).toEqual([200, '{"balance":1}']);
    expect(response.headers.get('connection')).toBe('close');
    expect(instance.events).toEqual(['item-started', 'request-open', 'item-finished', 'plugin-closed']);
  });

  test('an open event stream lets the running item finish, and delays the exit until the deadline', async () => {
    const instance = await startWithPlugins('const service =');
    const stream = await fetch(`http://127.0.0.1:${instance.port + 3}/events`);
    const ending = stream.text().catch(({ message }) => message);
    expect([await instance.shutDown(), instance.stderr]).toEqual([1, expect.stringContaining('has not ended within')]);
    expect(instance.events).toContain('item-finished');
    expect(await ending).toBe('terminated');
  });

  test.for([
    ['express', ['Service Unavailable', 'Internal Server Error']],
    ['hono', ['', '']],
  ])('with %s, the service works, hides its errors, and stops', { tags: 'full' }, async ([framework, texts]) => {
    const port = await reservePorts(103);
    const alone = new Instance(framework, port, [0, 1, 2].map((index) => `127.0.0.1:${port + index}`).join());
    await alone.ready();
    expect(await alone.credit(framework)).toEqual({ status: 503, text: texts[0] });
    expect(await alone.shutDown()).toBe(0);
    const instance = new Instance(framework, port, 'this-machine');
    await instance.ready();
    expect(await instance.credit('too-long'.repeat(200))).toEqual({ status: 500, text: texts[1] });
    await eventually('a credit', async () => (await instance.credit(framework)).text === '{"balance":1}');
    expect(await instance.shutDown()).toBe(0);
  });
});
