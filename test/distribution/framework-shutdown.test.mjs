// Stops real Express, Fastify and NestJS processes during a batch, with each kind of connection open, and counts effects.

import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { firstUnlessFull, jsonLines, lockd, reservePorts, Subprocess } from '../../tools/testkit/index.ts';
import { installable } from './archive.ts';
import { fastifyStartFlags, GUIDE_PROGRAMS } from './framework-shutdown/guide-programs.mjs';
import { TYPED_PROGRAMS } from './framework-shutdown/typed-programs.mjs';
import { binary, write } from './installs/programs.ts';

const HOST = '127.0.0.1';
const SECRET = 's'.repeat(32);
const FULL = { tags: 'full' };
const tenTimes = (event) => Array(10).fill(event);
const IN_ORDER = [...tenTimes('charged'), 'lockd-closing', ...tenTimes('stored'), 'lockd-closed', 'pool-closed'];
const NEST_PARTS =
  'common core testing microservices websockets platform-express platform-fastify platform-ws platform-socket.io';
const COMPILER_FLAGS =
  '--strict --skipLibCheck --module nodenext --target es2025 --types node --isolatedModules --experimentalDecorators --emitDecoratorMetadata';

class Application extends Subprocess {
  constructor({ folder, framework, nodeFlags }, args, settings) {
    const dataDir = mkdtempSync(join(folder, 'data-'));
    const env = {
      ...{ HOME: dataDir, PGHOST: dataDir, SETTINGS: JSON.stringify({ ...settings, dataDir }) },
      ...{ HOST, PORT: settings.port, LOCKD_PEERS: settings.peers, LOCKD_SECRET: settings.peers && SECRET },
    };
    super(process.execPath, [...nodeFlags, ...args], { cwd: folder, env });
    this.port = settings.port;
    // NestJS raises the signal again after its hooks.
    this.orderlyEnd = framework === 'nestjs' ? 'SIGTERM' : 0;
    this.agent = new Agent({ keepAlive: true });
    onTestFinished(() => this.stop(0));
  }

  get events() {
    return jsonLines(this.stdout).flatMap(({ event }) => event ?? []);
  }

  get chargedIds() {
    return jsonLines(this.stdout).flatMap(({ event, id }) => (event === 'charged' ? id : []));
  }

  untilBatchRuns() {
    return this.until('ten running items', () => this.chargedIds.length === 10);
  }

  /** Starts a request on a keep-alive connection. */
  open(path, type = 'application/octet-stream') {
    const headers = { 'content-type': type };
    const sent = request({ host: HOST, port: this.port, method: 'POST', path, headers, agent: this.agent });
    return { sent, response: once(sent, 'response').then(([response]) => response) };
  }

  post(name) {
    const { sent, response } = this.open(`/cases/${name}`);
    sent.end();
    return response;
  }

  async terminateAfter(...events) {
    for (const event of events) await this.event(event);
    this.child.kill('SIGTERM');
  }
}

async function expectOrderlyEnd(app) {
  expect((await app.ended()) ?? app.child.signalCode).toBe(app.orderlyEnd);
  expect(app.events.filter((event) => IN_ORDER.includes(event)).slice(0, IN_ORDER.length)).toEqual(IN_ORDER);
  // A whole application has no quorum until the test has run `lockd init`, which precedes the first item.
  const output = app.stdout.replace(/^.*?"charged"/s, (start) => start.replaceAll('LOCKD_NO_QUORUM', ''));
  // The test may run in a container, and it keeps the batch running beyond its next tick.
  expect(output).not.toMatch(/"LOCKD_(?!NO_VOLUME|SCHEDULE_LONG_RUN)/);
}

function expectBeforeClosing(app, event) {
  expect(app.events.slice(0, app.events.indexOf('lockd-closing'))).toContain(event);
}

/** Installs a project for the current suite. Without `requiresEsm`, it loads lockd's CommonJS files, as Jest does. */
function useProject(framework, requiresEsm, libraries) {
  const project = {
    framework,
    nodeFlags: requiresEsm ? [] : ['--no-experimental-require-module'],
    compile(files, ...flags) {
      write(project.folder, '.', files);
      const args = [...COMPILER_FLAGS.split(' '), ...flags, ...Object.keys(files)];
      return execute(binary(project.folder, 'tsc'), args, project.folder);
    },
    async start(settings) {
      const app = new Application(project, [`${framework}.cjs`], { ...settings, port: await reservePorts(3) });
      await app.untilBatchRuns();
      return app;
    },
  };
  beforeAll(async () => {
    project.folder = write(mkdtempSync(join(tmpdir(), 'lockd-shutdown-')), '.', { 'package.json': '{}' });
    cpSync(join(import.meta.dirname, 'framework-shutdown'), project.folder, { recursive: true });
    // The CLI of NestJS needs the compiler's API, which TypeScript 7 lacks.
    const packages = [installable, `typescript@${framework === 'nestjs' ? 6 : 7}`, '@types/node@26', ...libraries];
    await execute('npm', ['install', '--no-audit', '--ignore-scripts', ...packages], project.folder);
    // The tests `web-service` and `frameworks` check the types of these programs.
    await project.compile(GUIDE_PROGRAMS[framework](), '--noCheck');
  });
  afterAll(() => rmSync(project.folder, { recursive: true, force: true }));
  return project;
}

function testTypes(project, entryPoint = project.framework) {
  test('a typed program with the test cluster compiles and runs, as an ES module and as CommonJS', async () => {
    const program = TYPED_PROGRAMS[project.framework];
    await project.compile({ 'typed.mts': program, 'typed.cts': program }, '--declaration');
    for (const file of ['typed.mjs', 'typed.cjs'])
      expect(await execute(process.execPath, [...project.nodeFlags, file], project.folder)).toContain('checked');
  });

  test('the declarations compile without skipLibCheck', FULL, async () => {
    const source = `export * from 'lockd/${entryPoint}';`;
    expect(await project.compile({ 'entry.mts': source, 'entry.cts': source }, '--skipLibCheck', 'false')).toBe('');
  });
}

async function sendOverWebSocket(port) {
  const socket = new WebSocket(`ws://${HOST}:${port}`);
  await once(socket, 'open');
  socket.send('{"event":"message"}');
}

/** Sends one request after the other until a connection fails. Resolves to the different answers. */
async function keepRequesting(app) {
  const answers = new Set();
  for (;;) {
    const response = await app.post('quick').catch(({ code }) => {
      expect(code).toMatch(/^(?:ECONNREFUSED|ECONNRESET|EPIPE)$/);
    });
    if (response === undefined) return [...answers];
    const body = await text(response);
    answers.add(response.statusCode < 300 ? body : response.statusCode);
  }
}

/** Starts a whole application as the only voter, and then the instance that will replace it. */
async function startWithSuccessor(project, args, settings) {
  const port = await reservePorts(103);
  const peers = `${HOST}:${port + 1},${HOST}:${port + 2}`;
  const app = new Application(project, args, { ...settings, gateway: 'ws', port, peers });
  await app.event('listening');
  expect(await lockd('init', '--force', '--peers', peers, '--secret', SECRET)).toMatchObject({ code: 0 });
  await app.untilBatchRuns();
  const successor = new Application(project, ['successor.cjs'], { port: port + 1, peers });
  await successor.event('ready');
  return { app, successor };
}

async function startQuery(app) {
  const { sent, response } = app.open('/graphql', 'application/json');
  sent.end('{"query":"{ late }"}');
  await app.event('query');
  return { result: response.then(json) };
}

async function expectDeployToLoseNothing(project, args, settings = {}) {
  const { app, successor } = await startWithSuccessor(project, args, settings);
  const responses = ['late', 'download', 'stream'].map((name) => app.post(name));
  const query = settings.hasApollo ? await startQuery(app) : undefined;
  await sendOverWebSocket(app.port);
  await text(await app.post('quick'));
  const traffic = keepRequesting(app);
  await app.terminateAfter('late', 'download', 'stream', 'message-ok', 'queue-ok');

  const [late, download, stream] = await Promise.all(responses.map((response) => response.then(text)));
  expect.soft([late, download.length, stream]).toEqual(['ok', 30e6, '\nend']);
  if (query) expect.soft(await query.result).toEqual({ data: { late: 'ok' } });
  if (project.framework !== 'nestjs') expect.soft((await responses[0]).headers.connection).toBe('close');
  // The module does not end the connection of a pending response, so NestJS on Fastify can refuse its next request.
  const allowed = settings.adapter === 'fastify' ? ['ok', 503] : ['ok'];
  expect.soft((await traffic).filter((answer) => !allowed.includes(answer))).toEqual([]);
  // Apollo would wait 10 s for the idle connections. Without it, lockd must end them.
  if (settings.hasApollo) app.agent.destroy();

  await app.ended();
  const messages = app.events.filter((event) => /^(?:queue-(?!ok)|slow-message)/.test(event));
  expect.soft(messages).toEqual(['slow-message-ok', 'slow-message-ok']);
  await expectOrderlyEnd(app);
  expectBeforeClosing(app, 'leaving');
  expectBeforeClosing(app, 'disconnected');

  successor.child.kill('SIGUSR2');
  await successor.event('granted');
  await successor.event('batch-finished');
  expect([...app.chargedIds, ...successor.chargedIds].toSorted((a, b) => a - b)).toEqual([...Array(30).keys()]);
}

function testRequestDrain(start) {
  test('after requestDrain, the client closes with a warning, and no request is cut', async () => {
    const app = await start({ requestDrain: '500ms' });
    const [held, tooLate, download, stream] = ['held', 'too-late', 'download', 'stream'].map((name) => app.post(name));
    const upload = app.open('/cases/upload');
    upload.sent.write('first ');
    await app.terminateAfter('holding', 'too-late', 'download', 'stream', 'upload');
    await app.event('lockd-closed');
    expect([await text(await held), await text(await tooLate)]).toEqual(['ok', 'LOCKD_CLOSED']);
    // Stall for longer than an idle connection now lasts.
    await sleep(1500);
    upload.sent.end('last');
    expect(await text(await upload.response)).toBe('first last');
    expect((await text(await download)).length).toBe(30e6);
    expect((await stream).destroyed).toBe(false);
    expect(app.events).not.toContain('pool-closed');
    app.agent.destroy();
    await expectOrderlyEnd(app);
    expect(app.stdout).toContain(
      '`requestDrain` (500 ms) has passed, although HTTP requests or streams are still open.',
    );
  });
}

describe('Express', () => {
  const project = useProject('express', true, ['express@5', '@types/express@5', 'pg@8', 'pino@10', 'ws@8']);
  testTypes(project, 'shutdown');

  test("the guide's application loses nothing in a deploy, with every kind of work at once", async () => {
    await expectDeployToLoseNothing(project, ['guide-express.mjs']);
  });

  test('a request that arrives after the signal gets its lock, and ends its keep-alive connection', async () => {
    const app = new Application(project, ['guide-express.mjs'], { port: await reservePorts(3), peers: 'this-machine' });
    await app.untilBatchRuns();
    await app.event('listening');
    const head = 'POST /cases/quick HTTP/1.1\r\nHost: test\r\n';
    // The start of the second request keeps the connection from counting as idle.
    const socket = connect(app.port, HOST);
    socket.write(`${head}\r\n${head}`);
    await once(socket, 'data');
    await app.terminateAfter();
    await app.event('leaving');
    socket.write('\r\n');
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 200 .*\r\nConnection: close\r\n.*ok$/s);
    await expectOrderlyEnd(app);
  });
});

describe.each(firstUnlessFull([5, 4]))('Fastify %i', (major) => {
  const plugins = { 4: ['websocket@10', 'postgres@5'], 5: ['websocket@11', 'postgres@6'] }[major];
  const project = useProject('fastify', major === 5, [
    `fastify@${major}`,
    'pg@8',
    ...plugins.map((name) => `@fastify/${name}`),
  ]);
  testTypes(project);
  testRequestDrain((settings) => project.start(settings));

  test("the guide's application loses nothing in a deploy, with every kind of work at once", async () => {
    await expectDeployToLoseNothing(project, ['guide-fastify.mjs']);
  });

  test.runIf(major === 5)("it also loses nothing under `fastify start`, with the guide's flags", FULL, async () => {
    await execute('npm', ['install', '--no-audit', '--ignore-scripts', 'fastify-cli@8'], project.folder);
    const flags = [...fastifyStartFlags(), '--address', HOST, '--log-level', 'warn'];
    await expectDeployToLoseNothing(project, [
      'node_modules/fastify-cli/cli.js',
      'start',
      ...flags,
      'guide-plugin.mjs',
    ]);
  });

  test('a WebSocket also disconnects first if its plugin is registered before lockd', async () => {
    const app = await project.start({ isLockdLast: true });
    await sendOverWebSocket(app.port);
    await app.terminateAfter('message-ok');
    await expectOrderlyEnd(app);
    expectBeforeClosing(app, 'disconnected');
  });

  test('a worker gets locks in preClose, and items may outlast pluginTimeout', FULL, async () => {
    const app = await project.start({ hasWorker: true, pluginTimeout: 10_000, itemMs: 11_000 });
    await app.terminateAfter();
    await expectOrderlyEnd(app);
    expectBeforeClosing(app, 'message-ok');
  });

  test('an open HTTP/2 request gets its lock', FULL, async () => {
    const app = await project.start({ http2: true });
    const session = connectHttp2(`http://${HOST}:${app.port}`);
    const body = text(session.request({ ':method': 'POST', ':path': '/cases/late' }).end());
    await app.terminateAfter('late');
    expect(await body).toBe('ok');
    session.close();
    await expectOrderlyEnd(app);
  });
});

async function expectMicroserviceToStopFirst(app) {
  const send = () => connect(app.port + 2, HOST).end('30#{"pattern":"message","data":1}');
  send();
  await app.terminateAfter('message-ok');
  await app.event('lockd-closing');
  await expect(once(send(), 'connect')).rejects.toThrow('ECONNREFUSED');
  await expectOrderlyEnd(app);
}

describe.each(firstUnlessFull([12, 11, 10]))('NestJS %i', (major) => {
  const parts = NEST_PARTS.split(' ').map((name) => `@nestjs/${name}@${major}`);
  // These two packages work only at the same minor version, which their peer ranges do not say.
  const graphql = major === 12 ? '14.2' : major + 2;
  const apollo = [
    // Their integrations with Express and Fastify do not accept Apollo Server 6, the first with GraphQL 17.
    ...['graphql@16', `@nestjs/graphql@${graphql}`, `@nestjs/apollo@${graphql}`],
    ...(major === 10
      ? ['@apollo/server@4', '@as-integrations/fastify@2']
      : ['@apollo/server@5', '@as-integrations/fastify@3', '@as-integrations/express5@1']),
  ];
  // The Fastify adapter of NestJS 11 requires an ES module.
  const project = useProject('nestjs', major >= 11, [...parts, ...apollo, 'socket.io-client@4']);
  testTypes(project);

  describe.each(['express', 'fastify'])('on %s', (adapter) => {
    const start = (settings) => project.start({ adapter, ...settings });
    testRequestDrain(start);

    // Apollo closes the server itself, before the hooks of lockd.
    test.each(['with', 'without'])("the guide's application loses nothing in a deploy, %s Apollo", async (word) => {
      await expectDeployToLoseNothing(project, ['guide-main.mjs'], { adapter, hasApollo: word === 'with' });
    });

    test('Socket.IO disconnects first, and its wait for an event stream ends at requestDrain', FULL, async () => {
      const app = await start({ gateway: 'socket.io', requestDrain: '500ms' });
      const { io } = createRequire(join(project.folder, 'package.json'))('socket.io-client');
      io(`http://${HOST}:${app.port}`, { reconnection: false, transports: ['websocket'] }).emit('message');
      await app.post('stream');
      await app.terminateAfter('message-ok');
      await app.event('lockd-closed');
      app.agent.destroy();
      await expectOrderlyEnd(app);
      expectBeforeClosing(app, 'disconnected');
    });

    test('a gateway on its own port cuts off no item', FULL, async () => {
      const app = await start({ gateway: 'ws', hasOwnPort: true });
      await sendOverWebSocket(app.port + 2);
      await app.terminateAfter('message-ok');
      await expectOrderlyEnd(app);
    });

    test('a pool that closes in onModuleDestroy causes a warning', FULL, async () => {
      const app = await start({ poolHook: 'onModuleDestroy' });
      await app.terminateAfter();
      await app.ended();
      expect(app.events).not.toContain('stored');
      expect(app.events).toContain('LOCKD_RESULT_UNRECORDED');
    });

    test.runIf(major >= 12)('a microservice beside HTTP stops before the client closes', FULL, async () => {
      await expectMicroserviceToStopFirst(await start({ microservice: 'beside' }));
    });
  });

  describe('with an early close of Fastify', () => {
    async function eventsOf(settings) {
      const app = new Application(project, ['nestjs-closes-fastify.cjs'], { ...settings, port: await reservePorts(1) });
      expect(await app.ended()).toBe(0);
      return app.events.map(String).join(' ');
    }

    test.runIf(major >= 12)('Apollo loses nothing in a deploy, although the pool is a plugin', async () => {
      const settings = { adapter: 'fastify', hasApollo: true, isPoolPlugin: true };
      await expectDeployToLoseNothing(project, ['guide-main.mjs'], settings);
    });

    test('a program that closes only Fastify gets its plugins closed', async () => {
      expect(await eventsOf({ caller: 'alone' })).toBe('plugin-closed finished');
    });

    test.each(['promise', 'callback'])('a hook with a %s leaves the plugins open since NestJS 12', async (caller) => {
      expect(await eventsOf({ caller })).toBe(
        major >= 12
          ? 'hook-finished lockd-closing lockd-closed plugin-closed pool-closed finished'
          : 'plugin-closed hook-finished lockd-closing lockd-closed pool-closed finished',
      );
    });

    test('a hook can wait for a call from before the shutdown', async () => {
      expect(await eventsOf({ caller: 'earlier' })).toMatch(/^plugin-closed hook-finished .* finished$/);
    });

    test.runIf(major >= 12)("a plugin's error is logged, and the pools still close", async () => {
      const events = (await eventsOf({ caller: 'promise', isPluginFailing: true })).split(' ');
      expect(events).toEqual(expect.arrayContaining(['plugin-error', 'pool-closed', 'finished']));
    });
  });

  test.runIf(major >= 11)("the guide's recipe closes a microservice, the client, and the pools", FULL, async () => {
    const [, recipe] = /^```ts\n\/\/ src\/root.module.ts\n(.*?)^```/ms.exec(
      readFileSync(join(root, 'docs/guides/nestjs.md'), 'utf8'),
    );
    await project.compile({ 'root.module.cts': recipe.replace('module.js', 'module.cjs') }, '--noImplicitAny', 'false');
    await expectMicroserviceToStopFirst(await project.start({ microservice: 'alone' }));
  });
});
