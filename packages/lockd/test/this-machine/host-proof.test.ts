import { once } from 'node:events';
import fs from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import os from 'node:os';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { Listener, type ListenerOptions } from '../../src/gateway/listener.ts';
import { answerChallenge, dialProvenHost, UnprovenHostError } from '../../src/this-machine/host-proof.ts';
import { replaceBuiltin, temporaryDirectory } from '../embed/helpers.ts';

async function host(options: Partial<ListenerOptions> = {}, afterProof = (): void => {}) {
  const directory = { dataDir: temporaryDirectory(), token: 'the auth token' };
  const listener = await Listener.open({
    address: { host: '127.0.0.1', port: 0 },
    what: 'clients',
    maxPayloadBytes: 1024,
    onSocket() {},
    onRequest: (request, response) =>
      answerChallenge(directory, request, response) ? afterProof() : response.end('served'),
    ...options,
  });
  onTestFinished(() => listener.close());
  return { directory, address: listener.address };
}

async function otherListener(serve: (stream: Socket) => unknown) {
  const server = createServer((stream) => void serve(stream.on('error', () => {}))).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

test.each([{}, { maxConnections: 0, maxOverflow: 1 }])(
  'the connection to the host can be used after its proof (limits: %j)',
  async (limits) => {
    const { directory, address } = await host(limits);
    const stream = await dialProvenHost(directory, address);
    expect(await text(stream.end('GET / HTTP/1.0\r\n\r\n'))).toMatch(/served$/);
  },
);

test('a host with another auth token is refused, and so is the host of a copy', async () => {
  const { directory, address } = await host();
  await expect(dialProvenHost({ ...directory, token: 'another' }, address)).rejects.toThrow(UnprovenHostError);
  const copy = { ...directory, dataDir: temporaryDirectory() };
  await expect(dialProvenHost(copy, address)).rejects.toThrow(UnprovenHostError);
});

test('a listener that forwards the connection to the host is refused', async () => {
  const { directory, address } = await host();
  const forwarder = await otherListener((stream) => stream.pipe(connect(address).on('error', () => {})).pipe(stream));
  await expect(dialProvenHost(directory, forwarder)).rejects.toThrow(UnprovenHostError);
});

test('a proof from another network is refused, although the addresses are equal', async () => {
  const { directory, address } = await host({}, () => {
    replaceBuiltin(os, 'hostname', () => 'elsewhere');
    if (process.platform === 'linux') replaceBuiltin(fs, 'readlinkSync', () => 'net:[1]');
  });
  await expect(dialProvenHost(directory, address)).rejects.toThrow(UnprovenHostError);
});

test('each connection has a new challenge, and only the proof for that one is accepted', async () => {
  const challenges: string[] = [];
  const { directory, address } = await host({
    onRequest(request, response) {
      challenges.push(request.url ?? '');
      answerChallenge(directory, Object.assign(request, { url: challenges[0] }), response);
    },
  });
  (await dialProvenHost(directory, address)).destroy();
  await expect(dialProvenHost(directory, address)).rejects.toThrow(UnprovenHostError);
});

test.each<[string, (stream: Socket) => unknown, string]>([
  ['closes the connection', (stream) => stream.end(), 'socket hang up'],
  ['sends endless headers', (stream) => stream.write('x'.repeat(5000)), 'does not prove'],
  ['is silent', () => {}, 'it is frozen'],
])('a listener that %s is refused, and gets no auth token', async (_, serve, reason) => {
  let received: Promise<string> | undefined;
  const address = await otherListener((stream) => {
    received = text(stream);
    serve(stream);
  });
  await expect(dialProvenHost({ dataDir: temporaryDirectory(), token: 'secret' }, address)).rejects.toThrow(reason);
  expect(await received).toMatch(/^HEAD \/host-proof\?[\da-f]{32} HTTP\/1.1\r\nHost: localhost\r\n\r\n$/);
});
