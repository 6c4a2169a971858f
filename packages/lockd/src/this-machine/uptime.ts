import { closeSync, openSync, readSync } from 'node:fs';
import { uptime } from 'node:os';
import type { Clock } from '../support/clock.ts';

const LINUX_UPTIME = '/proc/uptime';
const FINE_RESOLUTION_MS = 10;

/** The time since the boot, including suspension. */
export interface Uptime {
  readonly resolutionMs: number;
  readMs(): number;
  /** Frees the file descriptor. `readMs` still works afterward. */
  close(): void;
}

/** Prefers /proc/uptime, because `os.uptime()` has only whole seconds on macOS, and in some runtimes on Linux too. */
export function openUptime(clock: Pick<Clock, 'nowMs'>): Uptime {
  const file = process.platform === 'linux' ? UptimeFile.open(LINUX_UPTIME, clock) : undefined;
  return file ?? { resolutionMs: 1000, readMs: () => Math.floor(uptime()) * 1000, close: () => {} };
}

/**
 * Keeps the file open, because a node reads it in every turn.
 *
 * An emulated /proc may repeat its first answer to a descriptor. A stale uptime in the serving record would let the
 * next process take a jump of the wall clock for downtime. So if a reading falls behind the monotonic clock, the file
 * is opened for each reading from then on.
 */
export class UptimeFile implements Uptime {
  readonly resolutionMs: number = FINE_RESOLUTION_MS;
  readonly #path: string;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #buffer = Buffer.alloc(64);
  #descriptor: number | undefined;
  #staysOpen = true;
  /** The uptime is at least this far ahead of the monotonic clock. */
  #leadMs = Number.NEGATIVE_INFINITY;
  #lastMs = 0;

  private constructor(path: string, clock: Pick<Clock, 'nowMs'>) {
    this.#path = path;
    this.#clock = clock;
  }

  /** Returns undefined if the file is missing or has no uptime. */
  static open(path: string, clock: Pick<Clock, 'nowMs'>): UptimeFile | undefined {
    const file = new UptimeFile(path, clock);
    if (file.#read() !== undefined) return file;
    file.close();
    return undefined;
  }

  readMs(): number {
    const leastMs = Math.floor((this.#clock.nowMs() + this.#leadMs) / FINE_RESOLUTION_MS) * FINE_RESOLUTION_MS;
    if (this.#staysOpen) {
      const uptimeMs = this.#read();
      if (uptimeMs !== undefined && uptimeMs >= leastMs) return uptimeMs;
      this.close();
    }
    // The read fails if the process has run out of file descriptors.
    return this.#read() ?? Math.max(leastMs, this.#lastMs);
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
    this.#staysOpen = false;
  }

  #read(): number | undefined {
    try {
      this.#descriptor ??= openSync(this.#path, 'r');
      const length = readSync(this.#descriptor, this.#buffer, 0, this.#buffer.length, 0);
      const uptimeMs = Math.round(Number.parseFloat(this.#buffer.toString('latin1', 0, length)) * 1000);
      if (!Number.isFinite(uptimeMs)) return undefined;
      // The clock rounds down to a millisecond.
      this.#leadMs = Math.max(this.#leadMs, uptimeMs - (this.#clock.nowMs() + 1));
      this.#lastMs = uptimeMs;
      return uptimeMs;
    } catch {
      return undefined;
    } finally {
      if (!this.#staysOpen) this.close();
    }
  }
}
