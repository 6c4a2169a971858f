/**
 * Keeps a second process from hosting `'this-machine'` if LevelDB's file lock is gone. POSIX drops that lock when the
 * hosting process closes any descriptor of `LOCK`, as an application does that copies its own data directory. Between
 * containers, only the socket then shows that there is a host.
 *
 * The file `host` therefore names the host until its log is closed. The host restores a deleted socket, and a candidate
 * gives it the time for that. A host that was frozen for longer finds another name in the file, and stops.
 */
import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { type Clock, sleep } from '../support/clock.ts';
import { dialErrorCode, listenInDirectory, socketPath, unlinkSocket } from './directory-socket.ts';
import { guardFile, lockedError } from './heartbeat.ts';

const FILE = 'host';
/** Polling leaves `rm -r` the time to remove the directory, which a watcher would refill at once. */
const CHECK_MS = 1000;
const RESTORE_MS = 2500;
const POLL_MS = 20;
/** The file is overwritten in place, which works on a full disk. */
const CLAIM_LENGTH = 128;

export interface HostClaimOptions {
  readonly dataDir: string;
  readonly clock: Pick<Clock, 'after'>;
  readonly accept: (stream: Socket) => void;
  /** Called after the socket was found missing, with the error if it could not be restored. */
  readonly onMissing: (error?: Error) => void;
  /** Called at most once, if another process has claimed the directory. The node must not write again. */
  readonly onLost: () => void;
}

export interface HostClaim {
  /** For {@link releaseClaim}, which must follow once the log is closed. */
  readonly id: string;
  /** Removes the socket, and leaves its connections open. */
  stopListening(): void;
}

/** Like {@link listenInDirectory}, but also claims the directory, and keeps the socket in place. */
export async function claimHosting(options: HostClaimOptions): Promise<HostClaim | undefined> {
  const { dataDir, clock, accept, onMissing, onLost } = options;
  const first = await listenInDirectory(dataDir, accept);
  if (first === undefined) return undefined;
  const { id } = first;
  let socket = first;
  let isStopped = false;
  let isFailing = false;

  async function restore(): Promise<void> {
    try {
      const deleted = socket;
      socket = (await listenInDirectory(dataDir, accept)) ?? deleted;
      deleted.close();
      if (isStopped) return socket.close();
      writeClaim(dataDir, id, socket.id);
      isFailing = false;
      onMissing();
    } catch (error) {
      if (!isFailing) onMissing(error as Error);
      isFailing = true;
    }
  }

  function check(): void {
    const claim = readClaim(dataDir);
    if (claim !== undefined && claim.hostId !== id) {
      onLost();
      return;
    }
    cancel = clock.after(CHECK_MS, check);
    // Without the claim, the directory itself was deleted or replaced.
    if (claim?.socketId && !existsSync(socketPath(dataDir))) void restore();
  }

  let cancel = writeClaim(dataDir, id, id) ? clock.after(CHECK_MS, check) : undefined;
  return {
    id,
    stopListening() {
      isStopped = true;
      cancel?.();
      socket.close();
    },
  };
}

/**
 * Gives up a claim and its socket, unless a successor has replaced them. Never throws. A host that exits does not call
 * this, because its node serves until the last `exit` listener has returned.
 */
export function releaseClaim(dataDir: string, id: string): void {
  const claim = readClaim(dataDir);
  const isOwn = claim?.hostId === id;
  // The file stays, so that a frozen host learns of a successor that has come and gone.
  if (isOwn) writeClaim(dataDir, id, '');
  unlinkSocket(dataDir, isOwn ? claim.socketId : id);
}

/** Resolves once no host can be running without its socket. Rejects as for a locked directory if the socket returns. */
export async function awaitVacancy(dataDir: string, clock: Pick<Clock, 'after'>): Promise<void> {
  if (process.platform !== 'linux') return;
  // Counts polls instead of reading the clock, so that a pause of the whole machine does not count.
  for (let waitedMs = 0; waitedMs < RESTORE_MS && readClaim(dataDir)?.socketId; waitedMs += POLL_MS) {
    const code = await dialErrorCode(dataDir);
    if (code === undefined) throw lockedError();
    // A killed host leaves a socket that refuses connections.
    if (code !== 'ENOENT') return;
    await sleep(clock, POLL_MS);
  }
}

/** Returns undefined if the file is missing or unreadable. `socketId` is empty once the claim is released. */
function readClaim(dataDir: string): { readonly hostId: string; readonly socketId: string } | undefined {
  const [hostId, socketId = ''] = guardFile(dataDir, FILE).read()?.split('\n') ?? [];
  return hostId ? { hostId, socketId } : undefined;
}

function writeClaim(dataDir: string, hostId: string, socketId: string): boolean {
  try {
    guardFile(dataDir, FILE).write(`${hostId}\n${socketId}`.padEnd(CLAIM_LENGTH, '\n'), 'overwrite');
    return true;
  } catch {
    // The node must also start on a full disk, which it reports itself.
    return false;
  }
}
