/**
 * The Unix socket in the data directory of `peers: 'this-machine'`. Containers that share the directory each have their
 * own loopback, and reach the node through this socket. Linux only. Wherever it fails, the port is used, whose listener
 * must first prove that it is the host.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, closeSync, lstatSync, openSync, readdirSync, renameSync, unlinkSync } from 'node:fs';
import { Agent } from 'node:http';
import { connect, createServer, type Socket, type TcpNetConnectOpts } from 'node:net';
import { join } from 'node:path';
import { directSocket } from '@lockd/client/node';
import { giveToOwner } from '../storage/directory-owner.ts';
import { dialProvenHost, type HostedDirectory } from './host-proof.ts';

const NAME = 'socket';
const TEMPORARY_NAME = /^socket\.[\da-f]{12}$/;
/** The longest path of a Unix socket on Linux. */
const MAX_PATH_BYTES = 107;
/** Root may host for the directory's owner. The directory's mode and the auth token keep other users out. */
export const WRITABLE_BY_ALL = 0o666;
const DENIED =
  "the socket's mode or a security policy denies access. With SELinux, give all containers that share the directory the same label";
const DIAL_CAUSES: Readonly<Record<string, string>> = {
  EACCES: DENIED,
  EPERM: DENIED,
  ENOENT: 'the socket was deleted, or the file system does not share sockets',
  ECONNREFUSED: 'the file system may not share sockets',
};

export interface DirectorySocket {
  /** Distinguishes this socket from a successor's. */
  readonly id: string;
  /** Removes the socket, and leaves its connections open. Call it once, before the directory lock is freed. */
  close(): void;
}

export function socketPath(dataDir: string): string {
  return join(dataDir, NAME);
}

/**
 * Listens in the directory, replacing the socket of a killed host. The caller must hold the directory lock. Resolves to
 * undefined on other systems than Linux. Rejects with file system errors.
 */
export async function listenInDirectory(
  dataDir: string,
  accept: (stream: Socket) => void,
): Promise<DirectorySocket | undefined> {
  if (process.platform !== 'linux') return undefined;
  for (const name of readdirSync(dataDir)) if (TEMPORARY_NAME.test(name)) unlinkSync(join(dataDir, name));
  // Bind another name, because Node.js unlinks the bound path when a thread ends, and by then it may be a successor's.
  const name = `${NAME}.${randomBytes(6).toString('hex')}`;
  const temporary = join(dataDir, name);
  // A failed `accept` affects only that connection.
  const server = createServer({ allowHalfOpen: true }, accept).on('error', () => {});
  return withShortPath(dataDir, name, async (path) => {
    try {
      await once(server.listen({ path, exclusive: true }), 'listening');
      chmodSync(temporary, WRITABLE_BY_ALL);
      giveToOwner(temporary);
      const id = idOf(temporary);
      renameSync(temporary, socketPath(dataDir));
      return {
        id,
        close() {
          unlinkSocket(dataDir, id);
          server.close();
        },
      };
    } catch (error) {
      server.close();
      throw error;
    }
  });
}

/**
 * Removes a host's own socket. A node whose storage has failed has lost the directory lock, and may have a successor.
 */
export function unlinkSocket(dataDir: string, id: string): void {
  const path = socketPath(dataDir);
  try {
    if (idOf(path) === id) unlinkSync(path);
  } catch {
    // The next host replaces it.
  }
}

/** Includes the time of creation, because a successor's socket often gets the same inode. */
function idOf(path: string): string {
  const { ino, mtimeMs } = lstatSync(path);
  return `${ino} ${mtimeMs}`;
}

/** Resolves to whether a process listens on the directory's socket, even a frozen one. */
export async function isListeningInDirectory(dataDir: string): Promise<boolean> {
  return process.platform === 'linux' && (await dialErrorCode(dataDir)) === undefined;
}

/**
 * Resolves to why the directory's socket cannot be reached, with the error code. Undefined if it can, or is not used.
 */
export async function socketProblem(dataDir: string): Promise<string | undefined> {
  const code = process.platform === 'linux' ? await dialErrorCode(dataDir) : undefined;
  if (code === undefined) return undefined;
  const cause = DIAL_CAUSES[code];
  return `the socket in that directory does not reach it (${code})${cause === undefined ? '' : `: ${cause}`}`;
}

/** Resolves to undefined if a process listens on the directory's socket. */
export async function dialErrorCode(dataDir: string): Promise<string | undefined> {
  try {
    (await dial(dataDir)).destroy();
    return undefined;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    // The accept queue of a frozen process fills up.
    return code === 'EAGAIN' ? undefined : (code ?? message);
  }
}

/** Returns an agent that connects only to the directory's host, as {@link dialDirectoryOrPort} does. */
export function directoryAgent(directory: HostedDirectory): Agent {
  return Object.assign(new Agent(), {
    createConnection({ host, port }: TcpNetConnectOpts, done: (error: Error | null, stream?: Socket) => void): void {
      dialDirectoryOrPort(directory, { host, port }).then((stream) => done(null, stream), done);
    },
  });
}

/** Connects to the directory's host: through its socket, or else at a port whose listener proves to be that host. */
export async function dialDirectoryOrPort(directory: HostedDirectory, address: TcpNetConnectOpts): Promise<Socket> {
  try {
    if (process.platform === 'linux') return await dial(directory.dataDir);
  } catch (error) {
    // From another container, the port would refuse the connection and hide this cause.
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN')
      throw new Error('its accept queue is full (EAGAIN), so it is frozen or overloaded', { cause: error });
  }
  return dialProvenHost(directory, address);
}

/** Needs no timeout, because Linux accepts or refuses such a connection at once. */
export function dial(directory: string, name: string = NAME): Promise<Socket> {
  return withShortPath(directory, name, async (path) => {
    const stream = directSocket(() => connect({ path }));
    await once(stream, 'connect');
    return stream;
  });
}

async function withShortPath<Result>(
  directory: string,
  name: string,
  use: (path: string) => Promise<Result>,
): Promise<Result> {
  const { path, release } = shortPath(directory, name);
  try {
    return await use(path);
  } finally {
    release();
  }
}

/** Returns a path that fits into a socket address, and is valid until `release`. Throws file system errors. */
export function shortPath(directory: string, name: string): { readonly path: string; readonly release: () => void } {
  const path = join(directory, name);
  if (Buffer.byteLength(path) <= MAX_PATH_BYTES) return { path, release() {} };
  const descriptor = openSync(directory, 'r');
  return { path: `/proc/self/fd/${descriptor}/${name}`, release: () => closeSync(descriptor) };
}
