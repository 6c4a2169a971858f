import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { createServer } from 'node:net';

// The ports are below the range that systems use for outgoing connections (from 32768 on Linux, 49152 on macOS).
// Otherwise a client's socket could take a port between this check and the server's start.
const LOWEST = 20_000;
const HIGHEST = 32_000;

/**
 * Claims `count` consecutive free ports on loopback until this process exits, and returns the first. Rejects after 1,000
 * tries.
 */
export async function findFreePorts(count: number): Promise<number> {
  for (let attempt = 0; attempt < 1000; attempt++) {
    const first = randomInt(LOWEST, HIGHEST - count);
    if (await claim(first, count)) return first;
  }
  throw new Error(`no ${count} consecutive free ports between ${LOWEST} and ${HIGHEST}`);
}

/**
 * Claims all of the ports, or none. A claim is a UDP socket with the same number, as in the tests. It does not obstruct
 * a TCP server, but keeps others from choosing the port while that server is down.
 */
async function claim(first: number, count: number): Promise<boolean> {
  const sockets: Socket[] = [];
  for (let port = first; port < first + count; port++) {
    const socket = createSocket('udp4').unref();
    sockets.push(socket);
    const isBound = await new Promise<boolean>((resolve) => {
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
