import { readFileSync, readlinkSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NodeStartError } from '../../storage/node-error.ts';
import { type Clock, pause } from '../../support/clock.ts';

/** Interval at which a process checks whether another one has started the server. */
const POLL_MS = 20;
/** A process starts the server at most once in this time. */
const RETRY_MS = 1000;
/** A process that takes longer to start the server may be frozen, or its process ID may have been reused. */
const MAX_START_MS = 10_000;
/** A `starting` file that has no process ID after this time was left incomplete by a crash. */
const MAX_WRITE_MS = 500;

export interface HostElectionDependencies<Server> {
  readonly dataDir: string;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Throws if this process must not start a server in the directory. */
  readonly checkDirectory?: () => void;
  /** Starts the server in this process. Rejects unless it gets both the directory lock and its ports. */
  readonly start: () => Promise<Server>;
}

/**
 * Chooses which of the processes that share a data directory hosts the server, which is a node or an embedded instance.
 *
 * The directory lock of LevelDB decides. But to try that lock, a process must start a thread and load Raft, and all
 * workers would do so at once. A process therefore first creates the marker file `starting` with its process ID, and
 * the others wait. The marker only saves work: if two processes try at once, one of them fails to get the lock.
 */
export class HostElection<Server> {
  readonly #dependencies: HostElectionDependencies<Server>;
  readonly #marker: string;
  #server: Server | undefined;
  #starting: Promise<void> | undefined;
  #failure: Error | undefined;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  /** The process ID in the `starting` file at the last attempt, and when this process first saw it there. */
  #other: { readonly pid: number; readonly sinceMs: number } | undefined;
  #isStopped = false;

  constructor(dependencies: HostElectionDependencies<Server>) {
    this.#dependencies = dependencies;
    this.#marker = join(dependencies.dataDir, 'starting');
  }

  /** The server, while this process hosts it. */
  get server(): Server | undefined {
    return this.#server;
  }

  /** Why the last attempt to start the server failed. Reset once a server runs in any process. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /**
   * Resolves when this process hosts the server, when `probe` finds it in another process, or after `stop`. Rejects if
   * the server cannot start. `probe` must not reject, and calls must not overlap.
   */
  async findOrHost(probe: () => Promise<boolean>): Promise<void> {
    while (!this.#isStopped && this.#server === undefined && !(await probe())) {
      const isDue = this.#dependencies.clock.nowMs() >= this.#retryAtMs;
      if (!isDue && this.#failure !== undefined) throw this.#failure;
      if (isDue && (await this.#tryToHost(probe))) break;
      await pause(POLL_MS);
    }
    this.#other = undefined;
    this.#failure = undefined;
  }

  /** Gives up the role of host, and returns the server for the caller to stop. */
  resign(): Server | undefined {
    const server = this.#server;
    this.#server = undefined;
    return server;
  }

  /** Prevents further starts of the server. Resolves when a start in progress has ended. Never rejects. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#starting?.catch(() => {});
  }

  /** Starts the server, unless `probe` finds it running. Resolves to false if another process is starting it. */
  async #tryToHost(probe: () => Promise<boolean>): Promise<boolean> {
    const { clock, checkDirectory } = this.#dependencies;
    try {
      checkDirectory?.();
      if (!this.#createMarker()) return false;
      try {
        // Probe again: another process may just have started the server and removed its `starting` file.
        if ((await probe()) || this.#isStopped) return true;
        this.#starting = this.#start();
        await this.#starting;
      } finally {
        this.#removeMarker();
      }
    } catch (error) {
      this.#failure = error as Error;
      this.#retryAtMs = clock.nowMs() + RETRY_MS;
      throw error;
    }
    return true;
  }

  async #start(): Promise<void> {
    const { clock, start } = this.#dependencies;
    this.#server = await start();
    this.#retryAtMs = clock.nowMs() + RETRY_MS;
  }

  /** Creates the `starting` file. Returns false if another process has created it. Throws file system errors. */
  #createMarker(): boolean {
    try {
      writeMarker(this.#marker);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      if (this.#isAbandoned()) this.#removeMarker();
      return false;
    }
    return true;
  }

  #removeMarker(): void {
    this.#other = undefined;
    try {
      // In some versions of Node.js, such as 24.9, `rmSync` silently leaves a link whose target does not exist.
      unlinkSync(this.#marker);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }

  #isAbandoned(): boolean {
    const pid = readMarker(this.#marker);
    if (pid === undefined) return false;
    const nowMs = this.#dependencies.clock.nowMs();
    if (this.#other?.pid !== pid) this.#other = { pid, sinceMs: nowMs };
    const forMs = nowMs - this.#other.sinceMs;
    return pid === 0 ? forMs >= MAX_WRITE_MS : forMs >= MAX_START_MS || !isRunning(pid);
  }
}

/** Whether a server could not start because another process has locked its data directory. */
export function isDirectoryLocked(error: unknown): boolean {
  return (
    error instanceof NodeStartError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'STORAGE_LOCKED'
  );
}

/**
 * Writes this process's ID to the `starting` file. It is a symbolic link whose target is the ID, because lockd 0.3
 * reads no other form. Where links are not permitted, as on Windows, it is a regular file.
 */
function writeMarker(path: string): void {
  try {
    symlinkSync(String(process.pid), path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') throw error;
    writeFileSync(path, String(process.pid), { flag: 'wx', mode: 0o600 });
  }
}

/** Returns the process ID in the `starting` file, 0 if the file has none, and undefined if there is no file. */
function readMarker(path: string): number | undefined {
  for (const read of [() => readlinkSync(path), () => readFileSync(path, 'utf8')]) {
    try {
      const pid = Number(read());
      return Number.isSafeInteger(pid) && pid > 0 ? pid : 0;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    }
  }
  return 0;
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
