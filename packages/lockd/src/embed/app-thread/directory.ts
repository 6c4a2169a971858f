/** The data directory of `embed`: its default location, and the small files beside the node's log. */
import { randomBytes, randomUUID } from 'node:crypto';
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fsyncSync,
  linkSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { shellWord } from '@lockd/client/portable';
import { ConfigurationError } from '../../config/config.ts';
import { giveToOwner } from '../../storage/directory-owner.ts';
import { accountHome, currentHome, HOW_TO_RENAME, lockdDirectoryIn } from '../../storage/places.ts';
import type { Peers } from '../discovery/peers.ts';
import { containerMountOf } from './container.ts';

/** The auth token and cluster ID of `peers: 'this-machine'`. Other users of the machine cannot read them. */
export interface LocalIdentity {
  readonly token: string;
  readonly clusterId: string;
}

const FILES = { token: 'token', clusterId: 'cluster-id' } as const;

/**
 * Returns the default data directory. It depends only on the user, the environment and the arguments, so that a
 * restarted process finds its data.
 */
export function defaultDataDir(peers: Peers, port: number, host?: string): string {
  const name = directoryName(peers, port, host);
  const given = process.env['XDG_STATE_HOME'];
  if (given !== undefined && isAbsolute(given)) return join(given, 'lockd', name);
  const home = currentHome() ?? accountHome();
  if (home === undefined) throw new ConfigurationError('this user has no home directory: set `dataDir`');
  return join(lockdDirectoryIn(home), name);
}

export function directoryName(peers: Peers, port: number, host?: string): string {
  const mode = peers.type === 'this-machine' ? peers.type : 'cluster';
  return [mode, port, ...(host === undefined ? [] : [host.toLowerCase().replace(/[^\w.-]/g, '_')])].join('-');
}

/**
 * Returns advice for a data directory that cannot be written. In a container, it must not lead away from the volume.
 */
export function unwritableRemedy(dataDir: string): string {
  const elsewhere = 'set `dataDir` to a writable directory';
  let nearest = dataDir;
  const parents: string[] = [];
  while (!existsSync(nearest) && nearest !== dirname(nearest)) {
    nearest = dirname(nearest);
    parents.unshift(nearest);
  }
  const code = writeErrorOf(nearest);
  if (code !== 'EACCES' && code !== 'EROFS') return elsewhere;
  const mount = containerMountOf(realpathSync(nearest));
  if (mount === undefined || mount.type === 'unknown') return elsewhere;
  if (mount.type === 'container-layer' || mount.type === 'memory')
    return `mount a named volume, and ${elsewhere} on it`;
  if (code === 'EROFS') return 'its volume is read-only. Mount it for writing';
  const { uid: owner, mode } = statSync(nearest);
  const [uid, gid] = [process.geteuid?.(), process.getegid?.()];
  if (owner === uid) return `check the permissions of ${nearest}`;
  const problem = `${nearest} belongs to ${owner === 0 ? 'root' : `user ${owner}`}, and this process runs as user ${uid}`;
  // A `chown` would lock out the containers that use the directory now.
  if (owner !== 0) return `${problem}. Run all containers as user ${owner}`;
  // The volume may have other data, so change no more than necessary. A `chown` of an empty volume would not last:
  // Docker copies its owner from the image at each mount.
  const commands = [
    `mkdir -p ${shellWord(dataDir)}`,
    `chown -R ${uid}:${gid} ${shellWord(dataDir)}`,
    ...(nearest === dataDir || (mode & constants.S_IXOTH) !== 0
      ? []
      : [`chown ${uid}:${gid} ${parents.map(shellWord).join(' ')}`]),
  ];
  return `${problem}. Run this once as root, in a container with the same volume: ${commands.join(' && ')}`;
}

/** A recursive `mkdir` does not give the cause: it reports a read-only file system as `ENOENT`. */
function writeErrorOf(directory: string): string | undefined {
  try {
    accessSync(directory, constants.W_OK);
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code;
  }
}

/** Whether an application with `peers: 'this-machine'` has used the directory, and so has stored a cluster ID in it. */
export function hasIdentity(dataDir: string): boolean {
  return existsSync(join(dataDir, FILES.clusterId));
}

/** Returns the directory's auth token and cluster ID, or undefined if it has neither. Throws if one is unreadable. */
export function readIdentity(dataDir: string): LocalIdentity | undefined {
  const token = readRecord(dataDir, FILES.token);
  const clusterId = readRecord(dataDir, FILES.clusterId);
  if (token !== undefined && clusterId !== undefined) return { token, clusterId };
  if (token === undefined && clusterId === undefined) return undefined;
  const name = token === undefined ? FILES.token : FILES.clusterId;
  throw new Error(`the file ${name} is missing until the application is restarted`);
}

/** Whether `identity` came from this directory. One of its files may be lost since. Throws file system errors. */
export function isDirectoryOf(dataDir: string, { token, clusterId }: LocalIdentity): boolean {
  return readRecord(dataDir, FILES.clusterId) === clusterId || readRecord(dataDir, FILES.token) === token;
}

/** Replaces the stored cluster ID atomically, and returns the path of its file. Throws file system errors. */
export function replaceClusterId(dataDir: string, clusterId: string): string {
  return replaceRecord(dataDir, FILES.clusterId, clusterId);
}

/** Replaces a file of `recordOnce` atomically, and returns its path. Throws file system errors. */
export function replaceRecord(dataDir: string, name: string, value: string): string {
  const path = join(dataDir, name);
  writeWhole(path, value, renameSync);
  return path;
}

/** Returns the directory's auth token and cluster ID, and generates them if necessary. Throws file system errors. */
export function ensureIdentity(dataDir: string): LocalIdentity {
  return {
    token: recordOnce(dataDir, FILES.token, randomBytes(32).toString('hex')),
    clusterId: recordOnce(dataDir, FILES.clusterId, randomUUID()),
  };
}

/**
 * Writes `value` to a private file unless the file exists, and returns the file's content. Concurrent callers all get
 * the value of the first writer.
 */
export function recordOnce(dataDir: string, name: string, value: string): string {
  const recorded = readRecord(dataDir, name);
  if (recorded !== undefined) return recorded;
  try {
    // Unlike a rename, a link never replaces a file.
    writeWhole(join(dataDir, name), value, linkSync);
    return value;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    const winner = readRecord(dataDir, name);
    if (winner === undefined) throw error;
    return winner;
  }
}

/** Writes a private temporary file, and lets `publish` give it its path once it is durable. */
function writeWhole(path: string, value: string, publish: (from: string, to: string) => void): void {
  const temporary = `${path}.${randomUUID()}.tmp`;
  const file = openSync(temporary, 'wx', 0o600);
  giveToOwner(temporary);
  try {
    try {
      writeSync(file, `${value}\n`);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    publish(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Returns what `recordOnce` has written, or undefined. Throws file system errors. */
export function readRecord(dataDir: string, name: string): string | undefined {
  const path = join(dataDir, name);
  let text: string;
  try {
    text = readFileSync(path, 'utf8').trim();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
  if (text === '')
    throw new Error(
      `${path} is empty: restore it, or stop all processes and rename the directory ${HOW_TO_RENAME}. Its records are then no longer used`,
    );
  return text;
}
