/**
 * Any user can listen on the port of `'this-machine'`. So on each connection to that port, the host first proves that
 * it knows the auth token, and only then does a guest send it. packages/client/PROTOCOL.md defines the exchange.
 */
import { createHmac, randomBytes } from 'node:crypto';
import { readlinkSync, statSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { hostname } from 'node:os';
import { directSocket } from '@lockd/client/node';
import { bootId } from './local-machine.ts';

const PATH = '/host-proof?';
const HEADER = 'lockd-proof';
const TIMEOUT_MS = 2000;
const MAX_RESPONSE_LENGTH = 4096;

/** What a host and its guests have in common. */
export interface HostedDirectory {
  readonly dataDir: string;
  readonly token: string;
}

export class UnprovenHostError extends Error {
  constructor(port: number) {
    super(
      `the listener on port ${port} does not prove that it hosts this data directory: it is another program, or has another data directory or another version of lockd`,
    );
  }
}

/** Responds if the request asks for the proof, and returns whether it did. */
export function answerChallenge(
  directory: HostedDirectory,
  { url = '', socket }: IncomingMessage,
  response: ServerResponse,
): boolean {
  if (!url.startsWith(PATH)) return false;
  const proof = proofOf(directory, url.slice(PATH.length), localEnd(socket), remoteEnd(socket));
  // The guest goes on with this connection, even beyond the connection limit.
  response.writeHead(200, { [HEADER]: proof, connection: 'keep-alive', 'content-length': 0 }).end();
  return true;
}

/** Connects to a port, and resolves once its listener has proved that it is the host. Takes a bounded time. */
export async function dialProvenHost(directory: HostedDirectory, address: TcpNetConnectOpts): Promise<Socket> {
  const socket = directSocket(() => connect(address));
  const nonce = randomBytes(16).toString('hex');
  try {
    const head = await headOf(socket, `${PATH}${nonce}`);
    const proof = proofOf(directory, nonce, remoteEnd(socket), localEnd(socket));
    if (!head.toLowerCase().includes(`\r\n${HEADER}: ${proof}\r\n`)) throw new UnprovenHostError(address.port);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Resolves to the response to a HEAD request. The HTTP client of Node.js would not hand the connection back. */
function headOf(socket: Socket, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let head = '';
    const onTimeout = (): void => reject(new Error('it does not respond, so it is frozen or overloaded'));
    const onData = (chunk: Buffer): void => {
      head += chunk.toString('latin1');
      if (!head.includes('\r\n\r\n') && head.length < MAX_RESPONSE_LENGTH) return;
      socket.off('data', onData).off('timeout', onTimeout).setTimeout(0);
      resolve(head);
    };
    socket.on('data', onData).on('error', reject).on('timeout', onTimeout).setTimeout(TIMEOUT_MS);
    socket.on('close', () => reject(Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' })));
    socket.write(`HEAD ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  });
}

/** The nonce prevents a replay. A relay needs a second connection, which has other ends or is in another network. */
function proofOf({ dataDir, token }: HostedDirectory, nonce: string, hostEnd: string, guestEnd: string): string {
  const parts = [HEADER, inodeOf(dataDir), networkId(), hostEnd, guestEnd, nonce];
  return createHmac('sha256', token).update(parts.join('\n')).digest('hex');
}

const localEnd = ({ localAddress, localPort }: Socket): string => `${localAddress}:${localPort}`;
const remoteEnd = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress}:${remotePort}`;

/** Tells a directory from its copy, which has the same auth token. */
function inodeOf(dataDir: string): string {
  try {
    return String(statSync(dataDir, { bigint: true }).ino);
  } catch {
    return '';
  }
}

/** Identifies this process's loopback, because other machines and containers may share the data directory. */
function networkId(): string {
  try {
    return `${bootId()} ${readlinkSync('/proc/self/ns/net')}`;
  } catch {
    // Only Linux has network namespaces.
    return hostname();
  }
}
