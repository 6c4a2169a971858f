import { once } from 'node:events';
import { mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { connect, createServer, Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Listener, type ListenerOptions } from '../../src/gateway/listener.ts';
import {
  directoryAgent,
  isListeningInDirectory,
  listenInDirectory,
  socketProblem,
} from '../../src/this-machine/directory-socket.ts';
import { answerChallenge } from '../../src/this-machine/host-proof.ts';
import { temporaryDirectory } from '../embed/helpers.ts';

async function host(dataDir: string, options: Partial<ListenerOptions> = {}) {
  const directory = { dataDir, token: 'the auth token' };
  const listener = await Listener.open({
    address: { host: '127.0.0.1', port: 0 },
    what: 'clients',
    maxPayloadBytes: 1024,
    onSocket() {},
    onRequest: (request, response, { address, isOverflow }) =>
      answerChallenge(directory, request, response) || response.end(isOverflow ? 'overflow' : (address ?? 'socket')),
    ...options,
  });
  onTestFinished(() => listener.close());
  const socket = await listenInDirectory(dataDir, (stream) => listener.accept(stream));
  onTestFinished(() => socket?.close());
  const agent = directoryAgent(directory);
  const route = async () => text((await once(get({ ...listener.address, agent }), 'response'))[0]);
  return { socket, route };
}

describe.runIf(process.platform === 'linux')('the socket in a data directory', () => {
  test.each([1, 30, 120])('is tried before the port, and leaves no file (name of %i characters)', async (length) => {
    const dataDir = join(temporaryDirectory(), 'é'.repeat(length));
    mkdirSync(dataDir);
    for (const leftover of ['socket', 'socket.0123456789ab']) writeFileSync(join(dataDir, leftover), '');
    expect(await isListeningInDirectory(dataDir)).toBe(false);
    const { socket, route } = await host(dataDir);
    expect([await isListeningInDirectory(dataDir), await route()]).toEqual([true, 'socket']);
    expect(statSync(join(dataDir, 'socket')).mode & 0o666).toBe(0o666);
    socket?.close();
    expect([await route(), readdirSync(dataDir)]).toEqual(['127.0.0.1', []]);
  });

  test('is reported with the error code if it cannot be reached', async () => {
    const dataDir = temporaryDirectory();
    expect(await socketProblem(dataDir)).toMatch(/\(ENOENT\): the socket was deleted/);
    writeFileSync(join(dataDir, 'socket'), '');
    expect(await socketProblem(dataDir)).toContain('(ECONNREFUSED): the file system');
    await host(dataDir);
    expect(await socketProblem(dataDir)).toBeUndefined();
    for (const [code, expected] of Object.entries({ EACCES: /\(EACCES\): .*SELinux/, EMFILE: /\(EMFILE\)$/ })) {
      vi.spyOn(Socket.prototype, 'connect').mockImplementationOnce(function (this: Socket) {
        return this.destroy(Object.assign(new Error('refused'), { code }));
      });
      expect(await socketProblem(dataDir)).toMatch(expected);
    }
  });

  test('is not removed by an earlier host', async () => {
    const dataDir = temporaryDirectory();
    const [earlier, later] = [await host(dataDir), await host(dataDir)];
    earlier.socket?.close();
    expect(await later.route()).toBe('socket');
  });

  test('leaves no file if it cannot be published', async () => {
    const dataDir = temporaryDirectory();
    mkdirSync(join(dataDir, 'socket'));
    await expect(host(dataDir)).rejects.toThrow('EISDIR');
    expect(readdirSync(dataDir)).toEqual(['socket']);
  });

  test('counts as listening while its accept queue is full', async () => {
    const dataDir = temporaryDirectory();
    const server = createServer((stream) => stream.destroy()).listen({ path: join(dataDir, 'socket'), backlog: 1 });
    onTestFinished(() => void server.close());
    const probes = Array.from({ length: 10 }, () => isListeningInDirectory(dataDir));
    expect(await Promise.all(probes)).not.toContain(false);
  });

  test('shares the connection limit, although its connections have no address', async () => {
    const dataDir = temporaryDirectory();
    await host(dataDir, { maxConnections: 1, maxOverflow: 2, requestTimeoutMs: 120_000 });
    const dial = () => connect(join(dataDir, 'socket'));
    const [ordinary, oldest, overflow] = [dial(), dial().resume(), dial(), dial()];
    await until('the oldest overflow connection to close', () => oldest.closed);
    expect(await text(ordinary.end('GET / HTTP/1.0\r\n\r\n'))).toMatch(/socket$/);
    expect(await text(overflow.end('GET / HTTP/1.0\r\n\r\n'))).toMatch(/overflow$/);
  });
});
