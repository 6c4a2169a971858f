import { warn } from '@lockd/client/portable';
import { HOST_CHECK_MS, NO_HOST_MS, TOUCH_MS } from '../../cluster/timing.ts';
import { installationError } from '../../storage/installation.ts';
import { NodeStartError } from '../../storage/node-error.ts';
import { type Clock, keptAlive, sleep } from '../../support/clock.ts';
import type { StartMarker } from './start-marker.ts';

/** Interval at which a waiting process reads the marker. It also probes, because a marker can be stale. */
const POLL_MS = 100;

export interface HostElectionDependencies<Server> {
  readonly marker: StartMarker;
  readonly clock: Pick<Clock, 'nowMs' | 'after' | 'wallMs'>;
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
  #server: Server | undefined;
  #starting: Promise<void> | undefined;
  #failure: Error | undefined;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  /** The version of another process's marker, and when this process first saw it. */
  #other: { readonly version: string; readonly sinceMs: number } | undefined;
  #warnAtMs: number | undefined;
  #isStopped = false;

  constructor(dependencies: HostElectionDependencies<Server>) {
    this.#dependencies = dependencies;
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
    const { clock } = this.#dependencies;
    let probeAtMs = Number.NEGATIVE_INFINITY;
    while (!this.#isStopped && this.#server === undefined) {
      if (clock.nowMs() >= probeAtMs || this.#readMarker() !== 'live') {
        if (await probe()) break;
        probeAtMs = clock.nowMs() + HOST_CHECK_MS;
        const isDue = clock.nowMs() >= this.#retryAtMs;
        if (!isDue && this.#failure !== undefined) throw this.#failure;
        if (isDue && (await this.#tryToHost(probe))) break;
      }
      await keptAlive(sleep(clock, POLL_MS));
    }
    this.#other = undefined;
    this.#failure = undefined;
    this.#warnAtMs = undefined;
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
    const { clock, marker, checkDirectory } = this.#dependencies;
    try {
      checkDirectory?.();
      const found = this.#readMarker();
      if (found === 'live') return false;
      this.#checkInstallation();
      if (found === 'abandoned') marker.remove();
      if (!marker.create()) return false;
      this.#other = undefined;
      const stopTouching = this.#keepTouching();
      try {
        // Probe again: another process may just have started the server and removed its `starting` file.
        if ((await probe()) || this.#isStopped) return true;
        this.#starting = this.#start();
        await this.#starting;
      } finally {
        stopTouching();
        marker.remove();
      }
    } catch (error) {
      this.#failure = error as Error;
      this.#retryAtMs = clock.nowMs() + HOST_CHECK_MS;
      throw error;
    }
    return true;
  }

  /** Throws if this process has lost its files. It then takes no marker, which would delay a process that can host. */
  #checkInstallation(): void {
    const error = installationError();
    if (error === undefined) return;
    const nowMs = this.#dependencies.clock.nowMs();
    this.#warnAtMs ??= nowMs + NO_HOST_MS;
    if (nowMs >= this.#warnAtMs) {
      this.#warnAtMs = Number.POSITIVE_INFINITY;
      warn('LOCKD_RESTART_NEEDED', `no other process has taken over, and ${error.message}`, {
        clock: this.#dependencies.clock,
      });
    }
    throw error;
  }

  async #start(): Promise<void> {
    const { clock, start } = this.#dependencies;
    this.#server = await start();
    this.#retryAtMs = clock.nowMs() + HOST_CHECK_MS;
  }

  #keepTouching(): () => void {
    const { clock, marker } = this.#dependencies;
    const touch = (): void => {
      marker.touch();
      cancel = clock.after(TOUCH_MS, touch);
    };
    let cancel = clock.after(TOUCH_MS, touch);
    return () => cancel();
  }

  #readMarker(): 'absent' | 'live' | 'abandoned' {
    const { clock, marker } = this.#dependencies;
    const reading = marker.read();
    if (reading === undefined) {
      this.#other = undefined;
      return 'absent';
    }
    const nowMs = clock.nowMs();
    if (this.#other?.version !== reading.version) this.#other = { version: reading.version, sinceMs: nowMs };
    return nowMs - this.#other.sinceMs >= reading.timeoutMs ? 'abandoned' : 'live';
  }
}

/** Whether a server could not start because another process has locked its data directory. */
export function isDirectoryLocked(error: unknown): boolean {
  return (
    error instanceof NodeStartError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'STORAGE_LOCKED'
  );
}
