import { once } from 'node:events';
import fs, { mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import os from 'node:os';
import { join } from 'node:path';
import type { Connection, LockClient, NodeStatus } from '@lockd/client';
import { neighbouringPorts, until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { defaultDataDir, ensureIdentity, readIdentity } from '../../../../src/embed/app-thread/directory.ts';
import { parseOptions } from '../../../../src/embed/app-thread/options.ts';
import { refusePlatform } from '../../../../src/embed/app-thread/this-machine/local-checks.ts';
import { ThisMachine } from '../../../../src/embed/app-thread/this-machine/this-machine.ts';
import { portSocketEnds } from '../../../../src/embed/thread-bridge/port-socket.ts';
import { ServerThread } from '../../../../src/embed/thread-bridge/server-thread.ts';
import { logDirectory } from '../../../../src/storage/data-directory.ts';
import { NodeStartError } from '../../../../src/storage/node-error.ts';
import { NodeConnection } from '../../../../src/support/node-connection.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { including, processWarnings, replaceBuiltin, stubContainer, temporaryDirectory } from '../../helpers.ts';

/** A real data directory and port, with a fake node. */
async function machine() {
  stubContainer(undefined);
  const port = await neighbouringPorts(1);
  const dataDir = temporaryDirectory();
  const clock = new FakeClock();
  const identity = ensureIdentity(dataDir);
  const status = {
    name: 'this-machine',
    clusterId: identity.clusterId,
    leader: 'this-machine',
    isReady: true,
    members: [],
  };
  const statusWith = (more: object) => ({ ...status, ...more }) as unknown as NodeStatus;
  const calls: string[] = [];
  const startNode = vi.spyOn(ServerThread, 'start').mockImplementation(async (_, { onEnded }) => {
    calls.push('start');
    mkdirSync(logDirectory(dataDir), { recursive: true });
    return {
      async call(method: string) {
        if (method === 'trimLog') calls.push('trim');
        return method === 'status' ? status : { clientUrl: `ws://127.0.0.1:${port}` };
      },
      connect() {
        const [end] = portSocketEnds();
        onTestFinished(() => end.port.close());
        end.port.unref = () => void calls.push('unref');
        return end;
      },
      async stop() {
        calls.push('stop');
        onEnded?.();
      },
    } as never;
  });
  // A claim that outlived its test would lock a later directory with the same inode.
  onTestFinished(() => startNode.mock.lastCall?.[1].onEnded?.());
  return {
    dataDir,
    clock,
    identity,
    calls,
    startNode,
    statusWith,
    warnings: processWarnings(),
    port,
    /** Opens the port, as another process would. `askNode` gives its answers. */
    listen: async (response?: string) => {
      // A client that has read enough resets the connection.
      const server = createServer((socket) =>
        response
          ? socket
              .on('error', () => {})
              .resume()
              .end(response)
          : socket.destroy(),
      ).listen(port, '127.0.0.1');
      onTestFinished(() => void server.close());
      await once(server, 'listening');
    },
    askNode: vi
      .spyOn(NodeConnection.prototype, 'status')
      .mockResolvedValue({ isReachable: true, status: statusWith({}) } as never),
    start: () => ThisMachine.start(parseOptions({ peers: 'this-machine', dataDir, port }).settings, clock),
    dial: ({ target }: ThisMachine): Connection =>
      target.transport.open('', { onOpen() {}, onFrame() {}, onClose: (reason) => void calls.push(reason) }),
  };
}

const clientWith = (status: Promise<NodeStatus>, session = 1) => ({ session, status: () => status }) as LockClient;

describe('starting', () => {
  test('the first process hosts a node on loopback with a private token, trims its log, and stops it', async () => {
    const { start, startNode, identity, dataDir, port, calls, dial } = await machine();
    const instance = await start();
    expect(startNode.mock.lastCall?.[0]).toMatchObject({
      configuration: { dataDir, listenClient: { host: '127.0.0.1', port }, clientToken: identity.token },
      mode: { singleNode: { clusterId: identity.clusterId } },
    });
    expect(statSync(join(dataDir, 'token')).mode & 0o077).toBe(0);
    const connection = dial(instance);
    connection.unref?.();
    dial(instance).close();
    await new Promise(setImmediate);
    connection.unref?.();
    await instance.stop();
    expect(calls).toEqual(['start', 'trim', 'unref', 'the connection was closed', 'unref', 'stop']);
    await expect(instance.init()).rejects.toMatchObject({ code: 'initialized' });
  });

  test.each([false, true])(
    'a lost cluster ID is restored from the log (another process hosts: %s)',
    async (isGuest) => {
      const { start, dataDir, identity, listen, warnings } = await machine();
      if (isGuest) await listen();
      rmSync(join(dataDir, 'cluster-id'));
      expect(() => readIdentity(dataDir)).toThrow('cluster-id is missing');
      const instance = await start();
      await instance.stop();
      expect(instance.target).toMatchObject({
        clusterId: identity.clusterId,
        transport: { defaults: { credentials: identity.token } },
      });
      expect(readIdentity(dataDir)).toEqual(identity);
      await start();
      expect(warnings.filter((text) => text.includes('restored from the log'))).toHaveLength(1);
    },
  );

  test('a node that does not know its cluster ID yet leaves the recorded one alone', async () => {
    const { start, listen, askNode, statusWith, dataDir, identity, calls } = await machine();
    await listen();
    askNode.mockResolvedValue({ isReachable: true, status: statusWith({ clusterId: null }) } as never);
    await start();
    expect([readIdentity(dataDir), calls]).toEqual([identity, []]);
  });

  test.runIf(process.platform === 'linux')('no thread is started beside a slow host that has the socket', async () => {
    const { start, dataDir, askNode, calls } = await machine();
    const server = createServer((socket) => socket.destroy()).listen(join(dataDir, 'socket'));
    onTestFinished(() => void server.close());
    askNode.mockResolvedValue({ isReachable: false, reason: 'no response' });
    await start();
    expect(calls).toEqual([]);
  });

  test('a late dial does not restart a stopped node', async () => {
    const { start, clock, calls, dial } = await machine();
    const instance = await start();
    await instance.stop();
    clock.advance(1000);
    dial(instance).close();
    await until('the close', () => calls.includes('the connection was closed'));
    expect(calls).toEqual(['start', 'trim', 'stop', 'the connection was closed']);
  });

  test('a listener on the port that is not the host is a conflict', async () => {
    const { start, listen, askNode, startNode } = await machine();
    await listen();
    askNode.mockResolvedValue({ isReachable: false, reason: 'no proof' });
    startNode.mockRejectedValue(new NodeStartError('listen', 'in use', undefined));
    await expect(start()).rejects.toThrow('in use. Choose another `port`');
  });

  test.each(['STORAGE_FULL', 'ENOSPC', 'EDQUOT'])('%s is reported as a full disk', async (code) => {
    const { start, startNode } = await machine();
    startNode.mockRejectedValue(new NodeStartError('data-directory', '', { code }));
    await expect(start()).rejects.toThrow('the disk is full');
  });

  test('an empty token file is not used', async () => {
    const { start, dataDir } = await machine();
    writeFileSync(join(dataDir, 'token'), '\n');
    await expect(start()).rejects.toMatchObject({
      code: 'data-directory',
      message: expect.stringMatching(/is empty.*rename the directory/),
    });
  });

  test.each([
    [[], 'start'],
    [['token'], 'start'],
    [['cluster-id'], 'start'],
    [['token', 'cluster-id'], 'was deleted or replaced'],
    [[logDirectory('')], 'was deleted or replaced'],
  ])('a failed node restarts only on the same data (deleted: %j)', async (deleted, outcome) => {
    const { start, startNode, dataDir, clock, calls, dial } = await machine();
    const instance = await start();
    dial(instance);
    await new Promise(setImmediate);
    startNode.mock.lastCall?.[1].onFatal?.('EIO');
    for (const name of deleted) rmSync(join(dataDir, name), { recursive: true });
    clock.advance(1000);
    dial(instance);
    await until('the outcome', () => calls.length === 4);
    expect(calls).toEqual(['start', 'trim', 'stop', including(outcome)]);
  });
});

describe('status', () => {
  const refusal = (code: string) => ({ conditions: [{ code, effect: 'refuses-locks', message: 'refused' }] });

  test.each([
    [{}, 1, null],
    [{ conditions: [{ code: 'other', effect: 'none', message: 'a risk' }] }, 1, null],
    [{}, 0, 'the client has no session yet'],
    [refusal('disk-full'), 0, 'refused'],
    [{ ...refusal('no-leader'), isReady: false }, 1, 'the node is starting'],
  ])('of the node %j, with session %i', async (node, session, reason) => {
    const { start, statusWith } = await machine();
    const status = await (await start()).status(clientWith(Promise.resolve(statusWith(node)), session));
    expect(status).toMatchObject({ state: reason === null ? 'ready' : 'pending', reason, isHost: true });
    expect(status.warnings).not.toContainEqual(including('refused'));
  });

  test('is no-quorum after 30 s in a row without a leader', async () => {
    const { start, statusWith, clock } = await machine();
    const instance = await start();
    const states: string[] = [];
    for (const leader of [null, 'this-machine', null, null, null]) {
      states.push((await instance.status(clientWith(Promise.resolve(statusWith({ leader, isReady: false }))))).state);
      clock.advance(15_000);
    }
    expect(states).toEqual(['pending', 'pending', 'pending', 'pending', 'no-quorum']);
  });

  test.each([
    [{ isReachable: false }, {}, /^late. Check whether .* is frozen$/],
    [{ isReachable: false, code: 'LOCKD_UNAUTHORIZED' }, {}, /another auth token.*`dataDir`$/],
    [{ isReachable: true }, { clusterId: 'other' }, /another cluster ID/],
    [{ isReachable: true }, refusal('disk-full'), /^refused$/],
    [{ isReachable: true }, {}, /^late/],
    [{ isReachable: true }, { clusterId: null }, /^late/],
  ])('comes from the node directly if the client gets no answer (%j, %j)', async (answer, node, reason) => {
    const { start, statusWith, clock, askNode } = await machine();
    const instance = await start();
    askNode.mockResolvedValue({ ...answer, status: statusWith(node) } as never);
    const status = instance.status(
      clientWith(new Promise((_, reject) => clock.after(2000, () => reject(new Error('late'))))),
    );
    clock.advance(2000);
    expect((await status).reason).toMatch(reason);
  });

  test('reports a failed handshake with its own error, and sends it past a mock of http.request', async () => {
    const { start, listen, dial, calls, clock } = await machine();
    const mock = vi.spyOn(process.getBuiltinModule('node:http'), 'request');
    await listen();
    const instance = await start();
    dial(instance);
    await until('the handshake to fail', () => calls.length > 0);
    clock.advance(2000);
    expect(instance.target.transport.diagnose?.()).toMatch(/^cannot connect .*(without a response|ECONNRESET|EPIPE)/);
    expect(mock).not.toHaveBeenCalled();
  });

  test.each([
    ['', 'it is frozen'],
    ['HTTP/1.1 404 Not Found\r\n\r\n', 'or another version of lockd'],
    [undefined, 'it runs in another container'],
  ])('explains a locked directory (response of the port: %j)', async (response, reason) => {
    const { start, startNode, listen, askNode } = await machine();
    if (response !== undefined) await listen(response);
    askNode.mockResolvedValue({ isReachable: false, reason: 'no response' });
    startNode.mockRejectedValue(new NodeStartError('data-directory', '', { code: 'STORAGE_LOCKED' }));
    const instance = await start();
    expect(await instance.status(clientWith(Promise.reject(new Error('late'))))).toMatchObject({
      isHost: false,
      reason: including(reason),
    });
  });
});

describe('mistakes', () => {
  test.each([
    [['KUBERNETES_SERVICE_HOST'], [true, false]],
    [['K_SERVICE'], [true, false]],
    [['DYNO'], [true, false]],
    [['ECS_CONTAINER_METADATA_URI_V4'], [true, false]],
    [['RENDER'], [true, false]],
    [['FLY_MACHINE_ID'], [true, false]],
    [['RAILWAY_REPLICA_ID'], [true, false]],
    [['WEBSITE_INSTANCE_ID'], [true, false]],
    [['CONTAINER_APP_REPLICA_NAME'], [true, false]],
    [['CLOUD_RUN_JOB'], [true, false]],
    [['CLOUD_RUN_WORKER_POOL'], [true, false]],
    [['VERCEL_REGION'], [true, true]],
    [['AWS_LAMBDA_FUNCTION_NAME'], [true, true]],
    [['container'], [false, false]],
  ])('a platform with %j causes a warning (refused without and with `dataDir`: %j)', async (variables, refusals) => {
    const { start, warnings, dataDir } = await machine();
    vi.stubEnv('KUBERNETES_SERVICE_HOST', '');
    vi.stubEnv('NODE_ENV', 'production');
    for (const name of variables) vi.stubEnv(name, '1');
    const refuses = async (more: object) => refusePlatform(parseOptions({ peers: 'this-machine', ...more }).settings);
    const outcomes = await Promise.allSettled([refuses({}), refuses({ dataDir })]);
    expect(outcomes.map(({ status }) => status === 'rejected')).toEqual(refusals);
    await start();
    expect(warnings).toEqual([including(variables[0] ?? '')]);
  });

  test('the status repeats the warning about a container without a volume', async () => {
    const { start, warnings, statusWith } = await machine();
    stubContainer('8 7 0:50 / / rw - overlay overlay rw');
    const status = await (await start()).status(clientWith(Promise.resolve(statusWith({}))));
    expect(vi.spyOn(process, 'emitWarning')).toHaveBeenCalledWith(including('is not on a volume'), {
      type: 'LockdWarning',
      code: 'LOCKD_NO_VOLUME',
    });
    expect(status.warnings).toEqual(warnings);
  });

  test.each([
    [{ NODE_ENV: 'test', CI: 'true' }, /^none$/],
    [{ NODE_ENV: 'test', VITEST: 'true' }, /^none$/],
    [{ NODE_ENV: 'test', JEST_WORKER_ID: '1' }, /^none$/],
    [{ NODE_TEST_CONTEXT: 'child-v8' }, /^none$/],
    [{ NODE_ENV: 'test' }, /In automated tests, set NODE_ENV=test and CI=true/],
    [{ CI: 'true' }, /In automated tests/],
    [{ NODE_ENV: 'development' }, /In automated tests/],
    [{ NODE_ENV: 'production', CI: 'true' }, /instead of embed\. Otherwise confirm/],
  ])('a pod with %j gets the refusal %s', async (variables, refusal) => {
    for (const name of ['NODE_ENV', 'CI', 'VITEST', 'JEST_WORKER_ID', 'NODE_TEST_CONTEXT']) vi.stubEnv(name, '');
    for (const [name, value] of Object.entries({ KUBERNETES_SERVICE_HOST: 'set', ...variables }))
      vi.stubEnv(name, value);
    const outcome = Promise.resolve(parseOptions({ peers: 'this-machine' }).settings).then(refusePlatform);
    expect(await outcome.then(() => 'none', String)).toMatch(refusal);
  });

  test("a platform's refusal names the default directory, and Vercel's development server is no platform", () => {
    stubContainer(undefined);
    const { settings } = parseOptions({ peers: 'this-machine' });
    vi.stubEnv('NODE_ENV', 'development');
    vi.stubEnv('VERCEL_REGION', 'dev1');
    refusePlatform(settings);
    vi.stubEnv('RENDER', 'true');
    expect(() => refusePlatform(settings)).toThrow(`\`dataDir: ${JSON.stringify(settings.dataDir)}\``);
  });
});

test('a process that loses the race for a new directory takes the identity of the winner', () => {
  const dataDir = temporaryDirectory();
  replaceBuiltin(fs, 'fsyncSync', () => {
    for (const name of ['token', 'cluster-id']) writeFileSync(join(dataDir, name), 'theirs');
  });
  expect(ensureIdentity(dataDir)).toEqual({ token: 'theirs', clusterId: 'theirs' });
  expect(fs.readdirSync(dataDir)).toEqual(['cluster-id', 'token']);
});

test.each([
  ['linux', '.local/state'],
  ['darwin', 'Library/Application Support'],
  ['win32', 'AppData/Local'],
] as const)(
  'the default directory on %s is in ~/%s, and never depends on the working directory',
  (platform, folder) => {
    vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
    replaceBuiltin(os, 'userInfo', () => ({ homedir: '/account' }));
    vi.stubEnv('XDG_STATE_HOME', 'relative');
    const directories = ['/given', 'relative'].map((home) => {
      vi.stubEnv('HOME', home);
      return defaultDataDir({ type: 'this-machine' }, 1);
    });
    vi.restoreAllMocks();
    expect(directories).toEqual(['/given', '/account'].map((home) => join(home, folder, 'lockd/this-machine-1')));
  },
);

test('a program that takes the port after the host has gone is a conflict, and no frozen host', async () => {
  const { start, listen, dial, calls, clock, askNode, startNode } = await machine();
  await listen();
  const instance = await start();
  askNode.mockResolvedValue({ isReachable: false, reason: 'socket hang up' } as never);
  startNode.mockRejectedValue(new NodeStartError('listen', 'the port is in use by another process', undefined));
  for (const dials of [1, 2]) {
    dial(instance);
    await until('the connection to fail', () => calls.length === dials);
    clock.advance(2000);
  }
  expect([calls[1], instance.target.transport.diagnose?.()]).toEqual(Array(2).fill(including('Choose another `port`')));
});

test('the last release reads `metrics` and the embedding of an instance that it shares', async () => {
  const instance = await (await machine()).start();
  expect(instance).toMatchObject({ metrics: expect.any(Function) });
  expect(Reflect.get(instance.target.transport, Symbol.for('lockd.embedding'))).toEqual({});
});
