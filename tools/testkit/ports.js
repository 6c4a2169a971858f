import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';

// Stay below the ephemeral port range, where an outgoing connection could take a port before its server listens.
const LOWEST = 12_000;
const HIGHEST = 32_000;
/**
 * How long a test's ports stay reserved. Many test files share one process, which would otherwise run out of sockets.
 */
const TEST_CLAIM_MS = 180_000;

export async function freePorts(count) {
  const ports = new Set();
  while (ports.size < count) ports.add(await neighbouringPorts(1));
  return [...ports];
}

export function neighbouringPorts(count) {
  return findRange(count, TEST_CLAIM_MS);
}

export function reservePorts(count) {
  return findRange(count, undefined);
}

async function findRange(count, durationMs) {
  for (let attempt = 0; attempt < 1000; attempt++) {
    const first = randomInt(LOWEST, HIGHEST - count);
    const ports = Array.from({ length: count }, (_, offset) => first + offset);
    if (await claimPorts(ports, durationMs)) return first;
  }
  throw new Error(`no ${count} consecutive free ports between ${LOWEST} and ${HIGHEST}`);
}

// Reserves ports by binding UDP sockets with the same numbers. That does not block a TCP server, but keeps other
// processes from choosing a port while its server starts or restarts.
export async function claimPorts(ports, durationMs) {
  const sockets = [];
  const release = () => {
    for (const socket of sockets) socket.close();
  };
  for (const port of ports) {
    const socket = createSocket('udp4').unref();
    sockets.push(socket);
    const isBound = await new Promise((resolve) => {
      socket.once('error', () => resolve(false)).bind(port, '127.0.0.1', () => resolve(true));
    });
    if (isBound && (await isFree(port))) continue;
    release();
    return false;
  }
  if (durationMs !== undefined) setTimeout(release, durationMs).unref();
  return true;
}

function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
