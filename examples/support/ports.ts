// Ports for the servers that the examples start.

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';

// Stay below the ephemeral port range, where an outgoing connection could take a port before its server listens.
const LOWEST = 20_000;
const HIGHEST = 32_000;

/** Claims `count` consecutive free ports on loopback until this process exits, and returns the first. */
export async function freePorts(count: number): Promise<number> {
  for (let attempt = 0; attempt < 1000; attempt++) {
    const first = randomInt(LOWEST, HIGHEST - count);
    if (await claim(first, count)) return first;
  }
  throw new Error(`no ${count} consecutive free ports between ${LOWEST} and ${HIGHEST}`);
}

/**
 * Reserves all of the ports, or none, by binding UDP sockets with the same numbers, as the tests do. That does not
 * block a TCP server, but keeps other test processes from choosing a port while its server is down.
 */
async function claim(first: number, count: number): Promise<boolean> {
  const sockets = [];
  for (let port = first; port < first + count; port++) {
    const socket = createSocket('udp4').unref();
    sockets.push(socket);
    const isBound = await new Promise((resolve) => {
      socket.once('error', () => resolve(false)).bind(port, '127.0.0.1', () => resolve(true));
    });
    if (isBound && (await isFree(port))) continue;
    for (const claimed of sockets) claimed.close();
    return false;
  }
  return true;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
