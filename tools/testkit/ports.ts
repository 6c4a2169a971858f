import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { createServer } from 'node:net';

// Stay below the ephemeral port range, where an outgoing connection could take a port before its server listens.
const LOWEST = 12_000;
const HIGHEST = 32_000;
/**
 * How long a test's ports stay reserved. Many test files share one process, which would otherwise run out of sockets.
 */
const TEST_CLAIM_MS = 180_000;

/** Claims `count` different free loopback ports for three minutes. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) ports.add(await neighbouringPorts(1));
  return [...ports];
}

/** Claims `count` consecutive free loopback ports for three minutes, and returns the first. */
export function neighbouringPorts(count: number): Promise<number> {
  return findRange(count, TEST_CLAIM_MS);
}

/** Claims `count` consecutive free loopback ports until this process exits, and returns the first. */
export function reservePorts(count: number): Promise<number> {
  return findRange(count, undefined);
}

async function findRange(count: number, durationMs: number | undefined): Promise<number> {
  for (let attempt = 0; attempt < 1000; attempt++) {
    const first = randomInt(LOWEST, HIGHEST - count);
    const ports = Array.from({ length: count }, (_, offset) => first + offset);
    if (await claimPorts(ports, durationMs)) return first;
  }
  throw new Error(`no ${count} consecutive free ports between ${LOWEST} and ${HIGHEST}`);
}

/**
 * Claims all of these ports, or none if one is claimed or in use. By default, until this process exits. A claim is a
 * UDP socket with the same number, which blocks no TCP server, but keeps other processes from choosing that port.
 */
export async function claimPorts(ports: readonly number[], durationMs?: number): Promise<boolean> {
  const sockets: Socket[] = [];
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

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
