// Stops real Fastify and NestJS processes during a batch, with each kind of connection open, and counts the effects.

import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { execute } from '../../scripts/installs/execute.mjs';
import { binary, write } from '../../scripts/installs/programs.mjs';
import { root } from '../../scripts/lib/root.mjs';
import { firstUnlessFull, jsonLines, reservePorts, Subprocess } from '../../tools/testkit/index.js';
import { installable } from './archive.ts';
import { TYPED_PROGRAMS } from './framework-shutdown/typed-programs.mjs';

const HOST = '127.0.0.1';
const FULL = { tags: 'full' };
const tenTimes = (event) => Array(10).fill(event);
const IN_ORDER = [...tenTimes('charged'), 'lockd-closing', ...tenTimes('stored'), 'lockd-closed', 'pool-closed'];
const NEST_PARTS =
  'common core testing microservices websockets platform-express platform-fastify platform-ws platform-socket.io';
const COMPILER_FLAGS =
  '--strict --skipLibCheck --module nodenext --target es2023 --isolatedModules --experimentalDecorators --emitDecoratorMetadata';

class Application extends Subprocess {
  constructor({ folder, framework, nodeFlags }, settings) {
    const file = settings.isByHand ? `${framework}-by-hand.cjs` : `${framework}.cjs`;
    super(process.execPath, [...nodeFlags, file, JSON.stringify(settings)], {
      cwd: folder,
      env: { HOME: settings.dataDir },
    });
    this.port = settings.port;
    // NestJS raises the signal again after its hooks.
    this.orderlyEnd = framework === 'nestjs' ? 'SIGTERM' : 0;
    this.agent = new Agent({ keepAlive: true });
    onTestFinished(() => this.stop(0));
  }

  get events() {
    return jsonLines(this.stdout).flatMap(({ event }) => event ?? []);
  }

  /** Starts a request on a keep-alive connection. */
  open(name) {
    const headers = { 'content-type': 'application/octet-stream' };
    const sent = request({ host: HOST, port: this.port, method: 'POST', path: `/${name}`, headers, agent: this.agent });
    return { sent, response: once(sent, 'response').then(([response]) => response) };
  }

  post(name) {
    const { sent, response } = this.open(name);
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
  // That warning is about the container in which the test may run.
  expect(app.stdout).not.toMatch(/"LOCKD_(?!NO_VOLUME)/);
}

function expectBeforeClosing(app, event) {
  expect(app.events.slice(0, app.events.indexOf('lockd-closing'))).toContain(event);
}

/** Installs a project for the current suite. The older versions load lockd's CommonJS files, as Jest does. */
function useProject(framework, isNewest, libraries) {
  const project = {
    framework,
    nodeFlags: isNewest ? [] : ['--no-experimental-require-module'],
    compile(files, ...flags) {
      write(project.folder, '.', files);
      const args = [...COMPILER_FLAGS.split(' '), ...flags, ...Object.keys(files)];
      return execute(binary(project.folder, 'tsc'), args, project.folder);
    },
    async start(settings) {
      const dataDir = mkdtempSync(join(project.folder, 'data-'));
      const app = new Application(project, { ...settings, dataDir, port: await reservePorts(3) });
      await app.until('ten running items', () => app.events.filter((event) => event === 'charged').length === 10);
      return app;
    },
  };
  beforeAll(async () => {
    project.folder = write(mkdtempSync(join(tmpdir(), 'lockd-shutdown-')), '.', { 'package.json': '{}' });
    cpSync(join(import.meta.dirname, 'framework-shutdown'), project.folder, { recursive: true });
    const packages = [installable, 'typescript@5', '@types/node@20', ...libraries];
    await execute('npm', ['install', '--no-audit', '--ignore-scripts', ...packages], project.folder);
  });
  afterAll(() => rmSync(project.folder, { recursive: true, force: true }));
  return project;
}

function testTypes(project) {
  test('a typed program with the test cluster compiles and runs, as an ES module and as CommonJS', async () => {
    const program = TYPED_PROGRAMS[project.framework];
    await project.compile({ 'typed.mts': program, 'typed.cts': program }, '--declaration');
    for (const file of ['typed.mjs', 'typed.cjs'])
      expect(await execute(process.execPath, [...project.nodeFlags, file], project.folder)).toContain('checked');
  });

  test('the declarations compile without skipLibCheck', FULL, async () => {
    const source = `export * from 'lockd/${project.framework}';`;
    expect(await project.compile({ 'entry.mts': source, 'entry.cts': source }, '--skipLibCheck', 'false')).toBe('');
  });
}

function testShutdownByHand(project) {
  test('the shutdown of the guide of 0.12.0 still finishes a request and the running items', async () => {
    const app = await project.start({ isByHand: true });
    const response = app.post('late');
    await app.terminateAfter('late');
    expect(await text(await response)).toBe('ok');
    app.agent.destroy();
    await expectOrderlyEnd(app);
  });
}

async function sendOverWebSocket(port) {
  const socket = new WebSocket(`ws://${HOST}:${port}`);
  await once(socket, 'open');
  socket.send('{"event":"message"}');
}

function testConnections(start) {
  test('an open request gets its lock, and its idle keep-alive connection ends', async () => {
    const app = await start();
    const response = app.post('late');
    await app.terminateAfter('late');
    expect(await text(await response)).toBe('ok');
    await expectOrderlyEnd(app);
    expect(app.stdout).not.toContain('requestDrain');
  });

  test('a busy keep-alive connection ends, and none of its locks is refused', FULL, async () => {
    const app = await start();
    let response = app.post('late');
    await app.terminateAfter('late');
    await app.until('the connection to end', async () => {
      if ((await response)?.statusCode !== 200) return true;
      expect(await text(await response)).toBe('ok');
      response = app.post('late').catch(() => undefined);
      return false;
    });
    await expectOrderlyEnd(app);
  });

  test('after requestDrain, the client closes with a warning, and no request is cut', async () => {
    const app = await start({ requestDrain: '500ms' });
    const [held, tooLate, download, stream] = ['held', 'too-late', 'download', 'stream'].map((name) => app.post(name));
    const upload = app.open('upload');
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
    expect(app.stdout).toContain('`requestDrain` (500 ms) has passed');
  });

  test('a WebSocket disconnects before the client closes', FULL, async () => {
    const app = await start({ gateway: 'ws' });
    await sendOverWebSocket(app.port);
    await app.terminateAfter('message-ok');
    await expectOrderlyEnd(app);
    expectBeforeClosing(app, 'disconnected');
  });
}

describe.each(firstUnlessFull([5, 4]))('Fastify %i', (major) => {
  const websocket = `@fastify/websocket@${{ 4: 10, 5: 11 }[major]}`;
  const project = useProject('fastify', major === 5, [`fastify@${major}`, websocket]);
  testTypes(project);
  testShutdownByHand(project);
  testConnections((settings) => project.start(settings));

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
    const body = text(session.request({ ':method': 'POST', ':path': '/late' }).end());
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
  const project = useProject('nestjs', major === 12, [...parts, 'socket.io-client@4']);
  testTypes(project);
  // That guide was for NestJS 12.
  if (major === 12) testShutdownByHand(project);

  describe.each(['express', 'fastify'])('on %s', (adapter) => {
    const start = (settings) => project.start({ adapter, ...settings });
    testConnections(start);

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

  test.runIf(major >= 11)("the reference's recipe closes a microservice, the client, and the pools", FULL, async () => {
    const [, recipe] = /^```ts\n(.*?)^```/ms.exec(readFileSync(join(root, 'docs/reference/frameworks.md'), 'utf8'));
    await project.compile({ 'root.module.cts': recipe.replace('module.js', 'module.cjs') }, '--noImplicitAny', 'false');
    await expectMicroserviceToStopFirst(await project.start({ microservice: 'alone' }));
  });
});
