/**
 * The proof that a process has ended, for `onCrash: 'release'`. A client states its *life* to the node: a subject, a
 * space, and the place in which that subject has a meaning.
 *
 * On Linux, the subject is a socket in the folder `life`, on which the client listens. Only the end of the process
 * makes that file refuse connections. Process IDs would miss containers and zombies. On macOS, a full accept queue
 * refuses connections too, so there and on Windows the subject is the process ID.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, constants, existsSync, lstatSync, readdirSync, statfsSync, unlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { giveToOwner, makeSubdirectory } from '../storage/directory-owner.ts';
import { realClock } from '../support/clock.ts';
import { dial, shortPath, WRITABLE_BY_ALL } from '../this-machine/directory-socket.ts';
import { bootId } from '../this-machine/local-machine.ts';
import type { CrashProbe } from './crash-prober.ts';

const FOLDER = 'life';
const SOCKET_NAME = /^[\da-f]{16}$/;
const PROCESS_ID = /^[1-9]\d{0,9}$/;
const ABANDONED_MS = 3_600_000;
/** By their numbers in statfs(2). Elsewhere, as on NFS or FUSE, the socket of a live process can refuse connections. */
const SAFE_FILE_SYSTEMS = {
  ext4: 0xef53,
  XFS: 0x58465342,
  Btrfs: 0x9123683e,
  ZFS: 0x2fc12fc1,
  F2FS: 0xf2f52010,
  tmpfs: 0x01021994,
  overlayfs: 0x794c7630,
};
/** The accept queue of a frozen process fills up. A socket that closes resets that queue, and may be removed. */
const EXPECTED_CODES: ReadonlySet<string | undefined> = new Set(['EAGAIN', 'ECONNRESET', 'ENOENT']);
const OTHER_PLACE = 'it ran before a reboot, on another machine or in a sandbox, or its socket was replaced';

export interface Life {
  readonly text: string;
  /** Withdraws the proof. Never throws, and may be repeated. */
  close(): void;
}

/** What a probe needs from the operating system. */
export interface LifeSystem {
  /** Returns the subject's place as this process sees it. Undefined if the subject is invalid or missing. */
  placeOf(subject: string): string | undefined;
  /** Connects to the socket, or sends signal 0 to the process. Rejects with the system's error. */
  contact(subject: string): Promise<void>;
  /** The error code of `contact` that shows an ended process. */
  readonly endedCode: string;
  /** Lists the subjects that have a file, except those that may be about to listen. This and `remove` may throw. */
  list(): readonly string[];
  remove(subject: string): void;
}

/** Rejects with the reason if the end of this process could not be proved. */
export async function openLife(dataDir: string, isOneMachine = true): Promise<Life> {
  refuseUnsupported();
  // Cloned machines share their process IDs and their host name.
  if (process.platform !== 'linux' && !isOneMachine) throw new Error('on several machines, the proof needs Linux');
  if (process.platform !== 'linux') return { text: `${process.pid} ${machineName()}`, close() {} };
  if (!Object.values(SAFE_FILE_SYSTEMS).includes(statfsSync(dataDir).type))
    throw new Error(`${dataDir} is on none of these file systems: ${Object.keys(SAFE_FILE_SYSTEMS).join(', ')}`);
  if (bootId() === '') throw new Error('the boot ID cannot be read from /proc');
  const folder = join(dataDir, FOLDER);
  await makeSubdirectory(folder);
  const system = lifeSystem(dataDir);
  // Names sort by their age, so that the newest crash is reported first.
  const seconds = Math.floor(realClock.wallMs() / 1000) >>> 0;
  const name = seconds.toString(16).padStart(8, '0') + randomBytes(4).toString('hex');
  // The path must stay valid: when a thread ends, Node.js unlinks it before it closes the socket.
  const { path, release } = shortPath(folder, name);
  const server = createServer((stream) => stream.destroy()).on('error', () => {});
  try {
    // Without `exclusive`, the primary of node:cluster would own the socket.
    await once(server.listen({ path, exclusive: true }).unref(), 'listening');
    chmodSync(path, WRITABLE_BY_ALL);
    giveToOwner(path);
    await system.contact(name);
  } catch (error) {
    server.close();
    release();
    throw error;
  }
  return {
    text: `${name} ${system.placeOf(name)}`,
    close() {
      try {
        system.remove(name);
        server.close();
        release();
      } catch {
        // The file may still exist, or come back. It must not refuse connections while abandoned work is running.
      }
    },
  };
}

/** `onUnprovable` gets the errors that neither a live nor an ended process explains. */
export function createCrashProbe(system: LifeSystem, onUnprovable: (error: Error) => void): CrashProbe {
  async function seemsEnded(subject: string): Promise<boolean> {
    try {
      await system.contact(subject);
      return false;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === system.endedCode) return true;
      if (!EXPECTED_CODES.has(code)) onUnprovable(error as Error);
      return false;
    }
  }
  return {
    async hasEnded(life) {
      const subject = subjectOf(life);
      // A copy of a socket refuses connections too, and could replace it during the probe.
      const isInPlace = (): boolean => {
        const place = system.placeOf(subject);
        if (place === life.slice(subject.length + 1)) return true;
        if (place !== undefined) onUnprovable(new Error(OTHER_PLACE));
        return false;
      };
      return isInPlace() && (await seemsEnded(subject)) && isInPlace();
    },
    async sweep(currentLives) {
      const unused = (subjects: readonly string[]): readonly string[] => {
        const used = new Set(subjects.length === 0 ? [] : currentLives().map(subjectOf));
        return subjects.filter((subject) => !used.has(subject));
      };
      try {
        const ended: string[] = [];
        for (const each of unused(system.list())) if (await seemsEnded(each)) ended.push(each);
        for (const each of unused(ended)) system.remove(each);
      } catch {
        // The next sweep tries again.
      }
    },
  };
}

/** Returns the `onUnprovable` of the process that hosts a node or an instance. */
export function warningOnce(warn: (code: 'LOCKD_NO_CRASH_PROOF', message: string) => void): (error: Error) => void {
  let hasWarned = false;
  return (error) => {
    const message = `this process hosts the node, and cannot prove that a process with onCrash: 'release' has ended: ${error.message}. Its locks stay held until its session expires`;
    if (!hasWarned) warn('LOCKD_NO_CRASH_PROOF', message);
    hasWarned = true;
  };
}

export function lifeSystem(dataDir: string): LifeSystem {
  const folder = join(dataDir, FOLDER);
  const isLinux = process.platform === 'linux';
  return {
    endedCode: isLinux ? 'ECONNREFUSED' : 'ESRCH',
    placeOf(subject) {
      if (!(isLinux ? SOCKET_NAME : PROCESS_ID).test(subject)) return undefined;
      return isLinux ? socketPlace(join(folder, subject)) : machineName();
    },
    async contact(subject) {
      refuseUnsupported();
      if (isLinux) (await dial(folder, subject)).destroy();
      else process.kill(Number(subject), 0);
    },
    // Without the folder, no process has used the option. Unlike reading it, that check needs no file descriptor.
    list: () => (isLinux && existsSync(folder) ? readdirSync(folder).filter((name) => hasListened(folder, name)) : []),
    remove: (subject) => unlinkSync(join(folder, subject)),
  };
}

/**
 * A new socket refuses connections between `bind` and `listen`, and must not be removed then. It has the owner's execute
 * bit until `openLife` changes its mode. The age covers a process that was killed before that, and a later `chmod -R`.
 */
function hasListened(folder: string, name: string): boolean {
  if (!SOCKET_NAME.test(name)) return false;
  const ageMs = realClock.wallMs() - 1000 * Number.parseInt(name.slice(0, 8), 16);
  const { mode = 0 } = lstatSync(join(folder, name), { throwIfNoEntry: false }) ?? {};
  return (mode & constants.S_IXUSR) === 0 || ageMs >= ABANDONED_MS;
}

/** A bound socket pins its inode, so no copy has the same place. Another boot ID may be that of another machine. */
function socketPlace(path: string): string | undefined {
  try {
    const { dev, ino, birthtimeNs } = lstatSync(path, { bigint: true });
    return [bootId(), statfsSync(path).type, dev, ino, birthtimeNs].join(' ');
  } catch {
    return undefined;
  }
}

function machineName(): string {
  return `${process.platform} ${hostname()}`;
}

function subjectOf(life: string): string {
  return life.split(' ', 1)[0] as string;
}

/** Other runtimes report socket errors in their own way, and other systems can hide a live process. */
function refuseUnsupported(): void {
  const isNode = process.versions['bun'] === undefined && process.versions['deno'] === undefined;
  if (!isNode || !['linux', 'darwin', 'win32'].includes(process.platform))
    throw new Error('the proof needs Node.js on Linux, macOS or Windows');
}
