import type { Clock } from '../node/clock.ts';
import type { Epoch } from '../node/epoch.ts';
import type { LogStorage } from './storage.ts';
import { StorageError } from './storage-error.ts';

const MIB = 1024 * 1024;
/** Below this fraction of `minFreeBytes`, all proposals are refused. */
const HARD_RESERVE_SHARE = 0.25;
/**
 * To leave `disk-full`, this multiple of `minFreeBytes` must be free. Otherwise a node at the limit would disconnect
 * its clients every second.
 */
const ROOM_AGAIN_SHARE = 1.25;
/** How fast another program can plausibly fill a disk. */
const FILL_BYTES_PER_MS = MIB;
/** A quota or a preallocated file takes space faster than that. */
const MAX_FILL_MS = 10_000;

/** Returns for how long `spareBytes` of free space can be relied on without a new measurement. */
export function timeToFillMs(spareBytes: number): number {
  return Math.min(MAX_FILL_MS, spareBytes / FILL_BYTES_PER_MS);
}

/** Measures the free space on the device, and reports when it is too low and when it has recovered. */
export class DiskSpace {
  readonly #storage: LogStorage;
  readonly #clock: Clock;
  readonly #epoch: Epoch;
  readonly #minFreeBytes: number;
  readonly #reserveBytes: number;
  readonly #intervalMs: number;
  readonly #onMeasured: (lack: string | undefined) => void;
  readonly #onDamaged: (error: StorageError) => void;
  #nextCheckMs = Number.NEGATIVE_INFINITY;
  /** Until this time, an idle node need not measure. */
  #enoughUntilMs = Number.NEGATIVE_INFINITY;
  #freeBytes = Number.POSITIVE_INFINITY;
  #wantedBytes: number;

  constructor(options: {
    readonly storage: LogStorage;
    readonly clock: Clock;
    readonly epoch: Epoch;
    /** Free space below which the disk counts as full, in bytes. If it is 0, nothing is measured. */
    readonly minFreeBytes: number;
    readonly intervalMs: number;
    /** Called after a measurement. `lack` describes the shortage, or is undefined if there is enough space. */
    readonly onMeasured: (lack: string | undefined) => void;
    /** Called if a measurement finds that the data directory was removed or replaced. */
    readonly onDamaged: (error: StorageError) => void;
  }) {
    this.#storage = options.storage;
    this.#clock = options.clock;
    this.#epoch = options.epoch;
    this.#minFreeBytes = options.minFreeBytes;
    this.#reserveBytes = options.minFreeBytes * HARD_RESERVE_SHARE;
    this.#wantedBytes = options.minFreeBytes;
    this.#intervalMs = options.intervalMs;
    this.#onMeasured = options.onMeasured;
    this.#onDamaged = options.onDamaged;
  }

  /** Free disk space in bytes at the last measurement. Undefined before the first. */
  get freeBytes(): number | undefined {
    return Number.isFinite(this.#freeBytes) ? this.#freeBytes : undefined;
  }

  /** Whether the last measurement found too little space. */
  get isLow(): boolean {
    return this.#freeBytes < this.#wantedBytes;
  }

  /**
   * Whether free space is so low that proposals are refused, to keep the remaining space for replicated and internal
   * writes.
   */
  get isReserveOnly(): boolean {
    return this.#freeBytes < this.#reserveBytes;
  }

  /** Whether a snapshot of this many bytes can be written without using the space that is reserved for the log. */
  async hasRoomFor(bytes: number): Promise<boolean> {
    if (this.#minFreeBytes === 0) return true;
    // If free space cannot be measured, allow the snapshot. Its write then fails if the disk is full.
    const freeBytes = await this.#storage.freeBytes().catch(() => Number.POSITIVE_INFINITY);
    return freeBytes >= this.#reserveBytes + bytes;
  }

  /**
   * Checks the data directory once per `intervalMs`, and measures the free space too if it could have run out. Returns
   * when the next call is due.
   */
  check(nowMs: number, isBusy: boolean): number {
    if (this.#minFreeBytes === 0) return Number.POSITIVE_INFINITY;
    if (isBusy) this.#enoughUntilMs = Number.NEGATIVE_INFINITY;
    if (nowMs < this.#nextCheckMs) return this.#nextCheckMs;
    this.#nextCheckMs = nowMs + this.#intervalMs;
    const begun = this.#epoch.current;
    const onError = (error: unknown): void => {
      // Ignore a failed measurement, because a write will show the problem. The exception is a deleted data
      // directory, to which writes would continue without an error.
      if (begun === this.#epoch.current && error instanceof StorageError && error.code === 'STORAGE_DAMAGED')
        this.#onDamaged(error);
    };
    const storage = this.#storage;
    if (this.#nextCheckMs <= this.#enoughUntilMs && storage.checkDirectory !== undefined)
      storage.checkDirectory().catch(onError);
    else
      storage.freeBytes().then((freeBytes) => {
        if (begun === this.#epoch.current) this.#record(freeBytes, nowMs);
      }, onError);
    return this.#nextCheckMs;
  }

  #record(freeBytes: number, atMs: number): void {
    this.#freeBytes = freeBytes;
    this.#enoughUntilMs = atMs + timeToFillMs(freeBytes - this.#wantedBytes);
    const isEnough = freeBytes >= this.#wantedBytes;
    const lack = `${Math.floor(freeBytes / MIB)} MiB are left on the device, less than ${Math.floor(this.#wantedBytes / MIB)} MiB`;
    this.#wantedBytes = this.#minFreeBytes * (isEnough ? 1 : ROOM_AGAIN_SHARE);
    this.#onMeasured(isEnough ? undefined : lack);
  }

  /**
   * Polls the free disk space, and calls `onRoom` once there is enough. Gives up if the node is stopped or restarted.
   */
  waitForRoom(onRoom: () => Promise<void>, onError: (error: unknown) => void): void {
    const begun = this.#epoch.current;
    this.#clock.after(this.#intervalMs, () => {
      if (begun !== this.#epoch.current) return;
      this.#storage
        .freeBytes()
        .then(async (freeBytes) => {
          if (begun !== this.#epoch.current) return;
          if (freeBytes < this.#minFreeBytes * ROOM_AGAIN_SHARE) {
            this.waitForRoom(onRoom, onError);
            return;
          }
          this.#freeBytes = freeBytes;
          await onRoom();
        })
        .catch(onError);
    });
  }
}
