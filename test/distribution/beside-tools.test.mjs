// Installs the packed archive, and runs embed() beside the tools that patch Node.js in applications and their tests.

import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { installedServers, startServer } from '../../examples/databases/src/servers.ts';
import { readJson } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { publicPackages } from '../../scripts/package/contents.ts';
import { Release, reservePorts } from '../../tools/testkit/index.ts';
import { installable } from './archive.ts';
import { write } from './installs/programs.ts';

const TOOLS = [
  // The older two patch `http`, and the newer two patch sockets.
  'nock-14@npm:nock@14',
  'msw-2@npm:msw@2',
  'nock-15@npm:nock@^15.0.7',
  'msw-3@npm:msw@3',
  'global-agent@4',
  '@opentelemetry/api@1',
  '@opentelemetry/auto-instrumentations-node@0.85',
  '@sinonjs/fake-timers@16',
  'pg@8',
  'jest@30',
  'jest-environment-jsdom@30',
  'vitest@5',
  'typescript@7',
  '@types/node@26',
];
const JEST = [
  'node_modules/jest/bin/jest.js',
  '--detectOpenHandles',
  '--forceExit',
  '--testTimeout=120000',
  '--no-watchman',
];

let work;
let project;

beforeAll(async () => {
  work = mkdtempSync(join(tmpdir(), 'lockd-tools-'));
  project = write(work, 'application', { 'package.json': JSON.stringify({ private: true, jest: { transform: {} } }) });
  cpSync(join(import.meta.dirname, 'beside-tools'), project, { recursive: true });
  await execute('npm', ['install', '--no-audit', '--ignore-scripts', installable, ...TOOLS], project);
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

/** Writes a file into the project, and runs Node.js on it. Resolves to the output. */
async function run(suffix, source, { args = [], env = {} } = {}) {
  const port = await reservePorts(111);
  const file = `${port}.${suffix}`;
  writeFileSync(join(project, file), source);
  return execute(process.execPath, [...args, file], project, {
    PORT: port,
    DATA_DIR: mkdtempSync(join(work, 'data-')),
    ...env,
  });
}

/** `before` runs before lockd is loaded, and `after` before it is used. Either may set `advance`. */
function runScenario({ before = '', after = '', atEnd = '', ...options }) {
  const source = `
    import assert from 'node:assert/strict';
    import { once } from 'node:events';
    import http from 'node:http';
    import scenario from './scenario.cjs';
    setTimeout(() => assert.fail('the process hangs'), 120_000).unref();
    let advance;
    ${before};
    const { embed } = await import('lockd');
    ${after};
    await scenario(embed, advance);
    ${atEnd};`;
  return run('mjs', source, options);
}

/** Starts a server on loopback that stands in for a proxy or a collector, and records what it receives. */
async function recorder({ onTestFinished }) {
  const requests = [];
  const record = async (request, response) => {
    requests.push(`${request.url} ${await text(request)}`.trim());
    response.end('{}');
  };
  const server = createServer((request, response) => void record(request, response));
  server.on('connect', ({ url }, socket) => {
    requests.push(url);
    socket.destroy();
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  // Shows that the tool is still active for the application.
  const ownRequest = `once(http.get('${url}/own'), 'response').then(([response]) => once(response.resume(), 'end'))`;
  return { url, requests, ownRequest };
}

describe.concurrent('a guest gets a lock, takes over and keeps the lock', () => {
  const nock = (name) => `(await import('${name}')).default.disableNetConnect()`;
  const msw = (name) => `
    const msw = await import('${name}');
    const refuseAll = msw.http.all('*', () => msw.HttpResponse.error());
    (await import('${name}/node')).setupServer(refuseAll, msw.ws.link('*').addEventListener('connection', () => {})).listen()`;

  test.for([
    ['nock 14', { before: nock('nock-14') }],
    ['MSW 2', { after: msw('msw-2') }],
    ['nock 15', { after: nock('nock-15') }],
    ['MSW 3', { before: msw('msw-3') }],
  ])('while %s refuses all requests', async ([, options], context) => {
    const { ownRequest } = await recorder(context);
    await runScenario({ ...options, atEnd: `await assert.rejects(${ownRequest})` });
  });

  test.for([
    ['global-agent', { before: "(await import('global-agent')).bootstrap()" }],
    ['NODE_USE_ENV_PROXY', { usesEnvProxy: true }],
  ])('without the proxy of %s', async ([, options], context) => {
    const { url, requests, ownRequest } = await recorder(context);
    const env = { NODE_USE_ENV_PROXY: 'usesEnvProxy' in options ? '1' : '0' };
    for (const [name, value] of Object.entries({ HTTP_PROXY: url, HTTPS_PROXY: url, NO_PROXY: '' }))
      for (const spelling of [name, name.toLowerCase(), `GLOBAL_AGENT_${name}`]) env[spelling] = value;
    await runScenario({ ...options, env, atEnd: `await ${ownRequest}` });
    expect(requests).toEqual([`${url}/own`]);
  });

  test("without HTTP spans in OpenTelemetry's auto-instrumentation", async (context) => {
    const { url, requests, ownRequest } = await recorder(context);
    const inherited = Object.keys(process.env).filter((name) => name.startsWith('OTEL_'));
    const env = {
      ...Object.fromEntries(inherited.map((name) => [name, undefined])),
      NODE_OPTIONS: '--require @opentelemetry/auto-instrumentations-node/register',
      // The default detectors contact the metadata services of cloud providers.
      OTEL_NODE_RESOURCE_DETECTORS: 'none',
      OTEL_EXPORTER_OTLP_ENDPOINT: url,
      OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
      OTEL_METRICS_EXPORTER: 'none',
      OTEL_LOGS_EXPORTER: 'none',
    };
    // It patches a module when the application requires it.
    const before = "['http', 'https', 'net', 'dns'].map((await import('node:module')).createRequire(import.meta.url))";
    await runScenario({ env, before, atEnd: `await ${ownRequest}` });
    expect(requests.join().match(/"name":"GET"/g)).toHaveLength(1);
  });

  const sinon = "advance = (await import('@sinonjs/fake-timers')).install({ toNotFake: ['nextTick'] }).tick";
  const nodeTest = `
    const { timers } = (await import('node:test')).mock;
    timers.enable();
    advance = (ms) => timers.tick(ms)`;

  test.for([
    ['Sinon', sinon],
    ['node:test', nodeTest],
  ])('under the fake timers of %s, installed before lockd is loaded', ([, before]) => runScenario({ before }));

  test.for(['{}', '{ legacyFakeTimers: true }'])(
    'in Jest with useFakeTimers(%s), and leaves no open handle',
    async (options) => {
      const source = `
        jest.useFakeTimers(${options});
        // A closed client that is still reachable must not be reported either.
        const kept = (globalThis.kept = []);
        const keep = (value) => (kept.push(value), value);
        const embed = (options) => require('lockd').embed(options).then(keep);
        test('embed', () => require('./scenario.cjs')(embed, jest.advanceTimersByTime));
        test('testCluster', async () => {
          jest.useRealTimers();
          const cluster = keep(await require('lockd/testing').testCluster());
          const client = keep(await cluster.embed());
          expect(await client.cluster.settled()).toBe('ready');
          await client.withLock('name', keep);
          const work = ({ signal }) => require('node:timers/promises').setTimeout(1e6, 0, { signal });
          const lost = client.withLock('name', work).catch((error) => error.name);
          await cluster.loseLock('name');
          expect(await lost).toBe('LockLost');
          await cluster.close();
        });`;
      expect(await run('test.js', source, { args: JEST })).not.toContain('open handle');
    },
  );

  test.for(['node', 'jsdom'])('in Vitest with fake timers, and the environment %s', (environment) => {
    const source = `
      import { createRequire } from 'node:module';
      import { embed } from 'lockd';
      import { test, vi } from 'vitest';
      vi.useFakeTimers();
      test('embed', () => createRequire(import.meta.url)('./scenario.cjs')(embed, vi.advanceTimersByTime), 120_000);`;
    return run('test.mjs', source, { args: ['node_modules/vitest/vitest.mjs', 'run', `--environment=${environment}`] });
  });
});

const postgres = installedServers().find(({ name }) => name === 'PostgreSQL');

describe.skipIf(postgres === undefined && process.env.CI_REQUIRE_ALL !== '1')(
  'with PostgreSQL, the log, metrics, spans and transactions work',
  () => {
    const env = {};
    beforeAll(async () => {
      const server = await startServer(postgres);
      env.TEST_DATABASE_SOCKET = server.socket;
      return () => server.stop();
    });

    test('in CommonJS, beside nock and fake timers, and as a guest of the last release', async ({ onTestFinished }) => {
      const release = new Release();
      onTestFinished(() => release.remove());
      const source = `
      require('nock-14').disableNetConnect();
      const { tick } = require('@sinonjs/fake-timers').install({ toNotFake: ['nextTick'], now: Date.now() });
      require('./scenario.cjs')(require('lockd').embed, tick).then(async () => {
        const cluster = await require('lockd/testing').testCluster();
        const locks = await cluster.embed();
        console.log('the test cluster is', await locks.cluster.settled());
        await locks.close({ handover: '8s' });
        await cluster.close();
      });`;
      // Without this flag, `require` loads the ES modules.
      const args = ['--no-experimental-require-module'];
      const OTHER_PACKAGE = release.urlOf('lockd/dist/esm/index.js');
      expect(await run('cjs', source, { args, env: { ...env, OTHER_PACKAGE } })).toContain('the test cluster is ready');
    });

    test('in the one of eleven instances that is no member', { tags: 'full' }, () => {
      const source = `
      import { setTimeout as sleep } from 'node:timers/promises';
      import { embed } from 'lockd';
      import embedObserved from './integrations.cjs';
      const NO_MEMBER = 'lockd_instance_role{role="client"} 1';
      setTimeout(() => process.exit(1), 400_000).unref();
      const fleet = [];
      const peers = [];
      for (let port = Number(process.env.PORT); fleet.length < 11; port++) {
        peers.push('127.0.0.1:' + port);
        const dataDir = process.env.DATA_DIR + '/' + port;
        fleet.push(await embedObserved(embed, { peers: () => peers, host: '127.0.0.1', port, dataDir, secret: 's'.repeat(32) }));
        if (fleet.length === 1) await fleet[0].locks.cluster.init();
        await fleet.at(-1).locks.cluster.settled();
      }
      let outsider;
      while (outsider === undefined) {
        await sleep(500);
        for (const each of fleet) {
          const text = await each.locks.cluster.metrics();
          if (text.includes(NO_MEMBER) && !text.includes('lockd_raft_is_leader')) outsider = each;
        }
      }
      await outsider.checkOpen('outsider', NO_MEMBER);
      await Promise.all(fleet.map(({ locks }) => locks.close({ handover: 0 })));
      await outsider.checkClosed();`;
      return run('mjs', source, { env });
    });
  },
);

describe.concurrent('where lockd cannot work, the error names the remedy', () => {
  const options = "{ peers: 'this-machine', port: Number(process.env.PORT), dataDir: process.env.DATA_DIR }";

  test('in jsdom', () => {
    const source = `
      const remedy = '@jest-environment node';
      test('embed', () => expect(require('lockd').embed(${options})).rejects.toThrow(remedy));
      test('createNode', () => expect(require('lockd').createNode({})).rejects.toThrow(remedy));
      test('testCluster', () => expect(() => require('lockd/testing')).toThrow(remedy));`;
    return run('test.js', source, { args: [...JEST, '--env=jsdom'] });
  });

  test('with a fake process.nextTick, before or after the start', () => {
    const source = `
      import assert from 'node:assert/strict';
      import { fork } from 'node:child_process';
      import { once } from 'node:events';
      import { install } from '@sinonjs/fake-timers';
      import { embed } from 'lockd';
      const host = fork('other-process.mjs', ['host', JSON.stringify(${options})]);
      await once(host, 'message');
      const locks = await embed(${options});
      await locks.cluster.settled();
      setTimeout(() => process.exit(1), 120_000);
      install();
      host.kill('SIGKILL');
      await assert.rejects(embed(${options}), /leave 'nextTick' out/);
      await assert.rejects(locks.acquire('name', { wait: '1s' }), /leave 'nextTick' out/);
      process.exit();`;
    return run('mjs', source);
  });
});

test.concurrent('a test cluster elects a leader in jsdom with the usual polyfills', () => {
  const source = `
    const { TextEncoder, TextDecoder } = require('node:util');
    Object.assign(globalThis, { TextEncoder, TextDecoder, setImmediate: require('node:timers').setImmediate });
    test('testCluster', async () => {
      const cluster = await require('lockd/testing').testCluster();
      await (await cluster.connect()).withLock('name', () => {});
      await cluster.close();
    });`;
  return run('test.js', source, { args: [...JEST, '--env=jsdom'] });
});

test.concurrent('the declarations compile for ES2020 without skipLibCheck', () => {
  // This project has no framework. framework-shutdown.test.mjs checks the declarations that need one.
  const others = ['package.json', ...publicPackages[0].forFrameworks].map((name) => `./${name}`);
  const entries = Object.keys(readJson('package.json').exports).filter((entry) => !others.includes(entry));
  const source = entries.map((entry, index) => `export * as entry${index} from 'lockd${entry.slice(1)}';`).join('\n');
  const flags = '--noEmit --strict --target es2020 --lib es2020 --module node16 --types node'.split(' ');
  writeFileSync(join(project, 'entries.cts'), source);
  return run('mts', source, { args: ['node_modules/typescript/bin/tsc', ...flags, 'entries.cts'] });
});
