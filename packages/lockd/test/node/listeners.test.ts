import { connect as connectTcp, type Socket } from 'node:net';
import { connect } from 'node:tls';
import { freePorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { tlsFromSecret } from '../../src/cli/client/access.ts';
import { listenForPeers, type Served } from '../../src/node/listeners.ts';
import { realClock } from '../../src/support/clock.ts';
import { silentLogger } from '../../src/support/log.ts';

const host = '127.0.0.1';
const secret = 'Zk3vQ8mW1xT7bN5cR2yH9dL4sF6gJ0pA';

test.each<[string, (port: number) => Socket, string]>([
  ['hangs up', (port) => connectTcp(port, host).end(), 'did not finish'],
  [
    'has another secret',
    (port) => connect({ host, port, ...tlsFromSecret(`other${secret}`), rejectUnauthorized: false }),
    'failed: check that it has the same secret',
  ],
])('the peer port logs only what it knows of a peer that %s', async (_, dial, expected) => {
  const lines: string[] = [];
  const record = (message: string): void => void lines.push(message);
  const [port = 0] = await freePorts(1);
  const listener = await listenForPeers(
    { listenPeer: { host, port } },
    {
      served: {} as Served,
      pem: tlsFromSecret(secret),
      log: { ...silentLogger, info: record, warn: record },
      clock: realClock,
    },
  );
  onTestFinished(() => listener.close());
  const socket = dial(port).on('error', () => {});
  await until('a log line', () => lines.length > 0);
  socket.destroy();
  expect(lines).toEqual([`TLS handshake with a peer ${expected}`]);
});
