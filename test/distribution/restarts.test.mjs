// Restarts Express, Hono and Next.js applications with `lockd/shutdown` under keep-alive traffic and during a batch.
// Each commit runs one form of each application. FULL_TESTS=1 adds the other forms.

import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { execute } from '../../scripts/lib/run.ts';
import { firstUnlessFull, HANG_MS, jsonLines, reservePorts, Subprocess } from '../../tools/testkit/index.ts';
import { installable } from './archive.ts';
import { binary, write } from './installs/programs.ts';
import { guideProgram, NEXT_EXAMPLE, nextProgram } from './restarts/programs.mjs';

const FIXTURES = join(import.meta.dirname, 'restarts');
const CALLERS = 12;
/** With this flag, `require` loads lockd's CommonJS files, as Jest does. */
const FLAGS = { ESM: [], CommonJS: ['--no-experimental-require-module'] };
const IS_FULL = process.env.FULL_TESTS === '1';

let folder;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'lockd-restarts-'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));

const install = (cwd, ...names) =>
  execute('npm', ['install', '--no-audit', '--ignore-scripts', installable, ...names], cwd);

/** Sends one order after the other on a keep-alive connection, until the connection fails. */
async function keepOrdering(port, statuses) {
  const agent = new Agent({ keepAlive: true });
  try {
    for (;;) {
      const sent = request({ host: '127.0.0.1', port, method: 'POST', path: '/orders', agent }).end();
      const [response] = await once(sent, 'response');
      await text(response);
      statuses.push(response.statusCode);
    }
  } catch (error) {
    expect(error.code).toMatch(/^(?:ECONNREFUSED|ECONNRESET|EPIPE)$/);
  }
}

/** Starts the program `count` times on the same data, and stops it while requests and items run. Returns its events. */
async function expectRestartsToLoseNothing({ args, cwd, count = 3 }) {
  const [port, place] = [await reservePorts(2), mkdtempSync(join(folder, 'run-'))];
  const env = {
    ...{ HOSTNAME: '127.0.0.1', PORT: port, EVENTS: join(place, 'events'), NEXT_MANUAL_SIG_HANDLE: 'true' },
    ...{ LOCKD_PEERS: 'this-machine', LOCKS_PORT: port + 1, LOCKD_DATA_DIR: join(place, 'data'), DRAIN_MS: 3_600_000 },
  };
  writeFileSync(env.EVENTS, '');
  const events = (name) => jsonLines(readFileSync(env.EVENTS, 'utf8')).filter(({ event }) => event === name);
  const statuses = [];
  for (let run = 0; run < count; run++) {
    const app = new Subprocess(process.execPath, args, { cwd, env });
    onTestFinished(() => app.stop(0));
    await app.until('a running item', () => events('item-started').some(({ pid }) => pid === app.pid));
    const wanted = statuses.length + 5 * CALLERS;
    const callers = Array.from({ length: CALLERS }, () => keepOrdering(port, statuses));
    await app.until('traffic', () => statuses.length >= wanted);
    app.child.kill('SIGTERM');
    expect(await app.ended()).toBe(0);
    await Promise.all(callers);
    // The test may run in a container, and it keeps the batch running beyond its next tick.
    expect(app.stderr).not.toMatch(/LOCKD_(?!NO_VOLUME|LOCAL_VOLUME|UNKNOWN_MOUNT|SCHEDULE_LONG_RUN)/);
  }
  // Each request that has reached its handler was answered.
  expect(statuses).toEqual(events('request').map(() => 200));
  const idsOf = (name) => events(name).map(({ id }) => id);
  const all = [...idsOf('item-started').keys()];
  for (const name of ['item-started', 'item-finished']) expect(idsOf(name).toSorted((a, b) => a - b)).toEqual(all);
  return events;
}

describe('with the handler of the guide', () => {
  let project;
  beforeAll(async () => {
    project = write(folder, 'servers', { 'package.json': '{}' });
    cpSync(FIXTURES, project, { recursive: true });
    await install(project, 'express@5', 'hono@5', '@hono/node-server@2');
  });

  /** Writes the files, and returns the name of the first. */
  function add(files) {
    write(project, '.', files);
    return Object.keys(files)[0];
  }

  const everyCommit = [
    ['Express', 'CommonJS'],
    // Hono has only ES modules.
    ['Hono', 'ESM'],
  ];
  test.each(IS_FULL ? [...everyCommit, ['Express', 'ESM']] : everyCommit)(
    'three restarts of %s as %s fail no request, and cut no item',
    async (framework, format) => {
      const args = [...FLAGS[format], add(guideProgram(framework, format))];
      const events = await expectRestartsToLoseNothing({ args, cwd: project });
      expect(events(format)).toHaveLength(3);
    },
  );

  test.each(['HTTP/1', 'HTTP/2', 'all', 'all, with a server for each connection'])(
    'closed connections leave nothing on the heap: %s',
    async (kind) => {
      const args = ['--expose-gc', 'connections.mjs', kind, IS_FULL ? '100000' : '3000'];
      const run = new Subprocess(process.execPath, args, { cwd: project });
      onTestFinished(() => run.stop(0));
      expect([await run.ended(4 * HANG_MS), run.stderr]).toEqual([0, '']);
      const [{ bytesPerConnection }] = jsonLines(run.stdout);
      // A socket or a session that is kept takes more than 1,000 bytes.
      expect(bytesPerConnection).toBeLessThan(IS_FULL ? 10 : 300);
    },
  );

  test.each(Object.keys(FLAGS))('as %s, lockd/shutdown is one file, which loads no node', (format) => {
    const file = format === 'ESM' ? 'esm/shutdown.js' : 'cjs/shutdown.cjs';
    const code = readFileSync(join(project, 'node_modules/lockd/dist', file), 'utf8');
    const imported = [...code.matchAll(/\b(?:from|import|require)[\s(]*"([^"]+)"/g)].map(([, name]) => name);
    expect(imported).toEqual(['node:diagnostics_channel']);
  });
});

describe.each(firstUnlessFull(Object.keys(FLAGS)))('with the Next.js example as %s', (format) => {
  let cwd;
  beforeAll(async () => {
    cwd = join(folder, `nextjs-${format}`);
    cpSync(NEXT_EXAMPLE, cwd, { recursive: true });
    cpSync(join(FIXTURES, 'work.cjs'), join(cwd, 'lib/work.cjs'));
    await install(cwd);
    write(cwd, '.', nextProgram(format));
    await execute(binary(cwd, 'next'), ['build'], cwd, { NODE_ENV: 'production', NEXT_TELEMETRY_DISABLED: '1' });
  });

  test('three restarts fail no request, and cut no item', async () => {
    const args = [...FLAGS[format], '.next/standalone/server.js'];
    const events = await expectRestartsToLoseNothing({ args, cwd });
    expect(events(format)).toHaveLength(3);
  });
});
