/**
 * A second guard of the data directory, for file systems whose locks may not reach other containers. The host keeps
 * changing the file `heartbeat`, and no other process opens the log meanwhile. This misses a paused host, so no
 * guarantee depends on it.
 */
import { closeSync, constants, fchmodSync, openSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { StorageError } from '@lockd/raft/system';
import { giveToOwner } from '../storage/directory-owner.ts';
import { NodeStartError } from '../storage/node-error.ts';
import { type Clock, sleep } from '../support/clock.ts';

const BEAT_MS = 500;
const POLL_MS = 100;
/** A heartbeat that has not changed for this long is that of a dead host. */
const SILENCE_MS = 3000;
/** Of the candidates that overwrite a silent heartbeat within this time, the last one wins. */
const CONTEST_MS = 1000;
/** All beats have one length, so that neither a cached file size nor a full disk affects them. */
const COUNT_DIGITS = 12;
const PRIVATE = 0o600;

export interface HeartbeatFile {
  /** Returns undefined if there is no file, and an empty string if it is unreadable. */
  read(): string | undefined;
  /** Throws file system errors: with `'create'`, `EEXIST` if the file exists. */
  write(text: string, mode: 'create' | 'overwrite'): void;
  /** Never throws. */
  remove(): void;
}

/** The result of {@link awaitSilence}. */
export interface Silence {
  /** The dead host's last beat. Undefined if there is no file. */
  readonly lastBeat: string | undefined;
}

export interface HeartbeatOptions extends Silence {
  readonly file: HeartbeatFile;
  readonly clock: Pick<Clock, 'after'>;
  /** A random ID of fixed length. */
  readonly id: string;
  /** Called at most once, if another process has claimed the directory. The node must not write again. */
  readonly onLost: () => void;
  /** Called for the first of a series of failed writes. Other processes then see a dead host. */
  readonly onWriteFailure?: (error: Error) => void;
}

/** Resolves once no host is beating. Rejects as for a locked directory if one is. */
export async function awaitSilence(file: HeartbeatFile, clock: Pick<Clock, 'after'>): Promise<Silence> {
  const lastBeat = file.read();
  // Counts polls instead of reading the clock, so that a pause of the whole machine is no silence.
  for (let silentMs = 0; ; silentMs += POLL_MS) {
    const beat = file.read();
    if (beat === undefined) return { lastBeat: undefined };
    if (beat !== lastBeat) throw lockedError();
    if (silentMs >= SILENCE_MS) return { lastBeat };
    await sleep(clock, POLL_MS);
  }
}

/**
 * Claims the directory, and keeps beating. Rejects as for a locked directory if another candidate wins. Resolves to a
 * function that ends the heartbeat: call it after the log has closed.
 */
export async function startHeartbeat(options: HeartbeatOptions): Promise<() => void> {
  const { file, clock, id, lastBeat, onLost, onWriteFailure } = options;
  let isFailing = false;
  let count = 0;
  const write = (mode: 'create' | 'overwrite'): void => {
    try {
      file.write(`${id} ${String(count).padStart(COUNT_DIGITS, '0')}\n`, mode);
      count++;
      isFailing = false;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') throw lockedError();
      // Go on, because the node must also run on a full disk.
      if (!isFailing) onWriteFailure?.(error as Error);
      isFailing = true;
    }
  };
  const isLost = (): boolean => {
    const beat = file.read();
    // If the file is gone, another host may have come and gone while this one was paused.
    if (beat === undefined) return count > 0;
    return beat !== '' && beat !== lastBeat && !beat.startsWith(id);
  };

  if (isLost()) throw lockedError();
  write(lastBeat === undefined ? 'create' : 'overwrite');
  if (lastBeat !== undefined) await sleep(clock, CONTEST_MS);
  if (isLost()) throw lockedError();

  let cancel: () => void;
  const beat = (): void => {
    write('overwrite');
    cancel = clock.after(BEAT_MS, () => (isLost() ? onLost() : beat()));
  };
  beat();
  return () => {
    cancel();
    if (!isLost()) file.remove();
  };
}

export function heartbeatFile(dataDir: string): HeartbeatFile {
  return guardFile(dataDir, 'heartbeat');
}

/** Opens the file for each access, because network file systems synchronize their caches only then. */
export function guardFile(dataDir: string, name: string): HeartbeatFile {
  const path = join(dataDir, name);
  return {
    read() {
      try {
        return readFileSync(path, 'utf8');
      } catch (error) {
        return (error as NodeJS.ErrnoException).code === 'ENOENT' ? undefined : '';
      }
    },
    write(text, mode) {
      // Root must not follow a link of the directory's owner.
      const overwrite = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW;
      const file = openSync(path, mode === 'create' ? 'wx' : overwrite, PRIVATE);
      try {
        restrictMode(file);
        giveToOwner(path);
        writeFileSync(file, text);
      } finally {
        closeSync(file);
      }
    },
    remove() {
      try {
        unlinkSync(path);
      } catch {
        // The next host waits for its silence.
      }
    },
  };
}

/** Only the directory's owner may write the file, even if it existed with a wider mode. */
function restrictMode(file: number): void {
  try {
    fchmodSync(file, PRIVATE);
  } catch {
    // Some file systems have no modes.
  }
}

export function lockedError(): NodeStartError {
  const cause = new StorageError('STORAGE_LOCKED', 'another process hosts the data directory');
  return new NodeStartError('data-directory', cause.message, cause);
}
