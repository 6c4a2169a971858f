import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { createServer } from 'node:net';

/** Ports on loopback that were free a moment ago, all different. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) ports.add(await neighbouringPorts(1));
  return [...ports];
}

/**
 * Returns the first of `count` consecutive loopback ports that were free a moment ago. They are below the ephemeral
 * range, which the outgoing connections of other tests use.
 */
export async function neighbouringPorts(count: number): Promise<number> {
  for (let tries = 0; tries < 1000; tries++) {
    const first = randomInt(12_000, 32_000 - count);
    if (await claim(Array.from({ length: count }, (_, place) => first + place))) return first;
  }
  throw new Error(`no ${count} neighbouring ports are free between 12000 and 31999`);
}

/**
 * Claims all of these ports for three minutes, or none, so that tests in other processes do not choose them while their
 * servers start or restart. A claim is a UDP socket with the same number, as in the fault harness.
 */
async function claim(ports: readonly number[]): Promise<boolean> {
  const sockets: Socket[] = [];
  const release = (): void => {
    for (const socket of sockets) socket.close();
  };
  for (const port of ports) {
    const socket = createSocket('udp4').unref();
    sockets.push(socket);
    const isBound = await new Promise<boolean>((resolve) => {
      socket.once('error', () => resolve(false)).bind(port, '127.0.0.1', () => resolve(true));
    });
    if (isBound && (await isFree(port))) continue;
    release();
    return false;
  }
  setTimeout(release, 180_000).unref();
  return true;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
