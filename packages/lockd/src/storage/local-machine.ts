import { closeSync, constants, openSync, readFileSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { hostname, uptime } from 'node:os';
import { join } from 'node:path';
import { decodeRecord, hostNameIn, type Machine } from '../leases/serving-record.ts';
import { logDirectory } from './data-directory.ts';

const RECORD_FILE = 'serving';
const LINUX_UPTIME = '/proc/uptime';
const LINUX_BOOT_ID = '/proc/sys/kernel/random/boot_id';

/**
 * Returns this machine's identity and uptime, and access to the `serving` file in `dataDir`. That file records the
 * latest time at which the node may have been serving, so that a restart can compute the downtime.
 */
export function localMachine(dataDir: string, clusterId: string): Machine {
  const path = join(dataDir, RECORD_FILE);
  // Prefer /proc/uptime, because `os.uptime()` has only whole seconds on macOS, and in some runtimes on Linux too.
  let fineUptimeMs = process.platform === 'linux' ? readFineUptimeMs() : undefined;
  return {
    home: () => `${hostname()} ${clusterId} ${fileIdentity(join(logDirectory(dataDir), 'identity'))}`,
    bootId: readText(LINUX_BOOT_ID)?.trim() ?? '',
    uptimeMs() {
      if (fineUptimeMs === undefined) return Math.floor(uptime()) * 1000;
      // If the read fails for lack of file descriptors, keep the last uptime. Undercounting elapsed time is safe.
      fineUptimeMs = readFineUptimeMs() ?? fineUptimeMs;
      return fineUptimeMs;
    },
    uptimeResolutionMs: fineUptimeMs === undefined ? 1000 : 10,
    readRecord: () => readText(path),
    writeRecord(text) {
      // Overwrite in place. After a truncation, a kill would leave an empty file, and some file systems do a slow sync
      // after a truncation or rename.
      const file = openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
      try {
        writeFileSync(file, text);
      } finally {
        closeSync(file);
      }
    },
    removeRecord() {
      try {
        unlinkSync(path);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    },
  };
}

/** Returns the host name of the last node that has served from `dataDir`. In Docker, that is its container's ID. */
export function lastHostName(dataDir: string): string | undefined {
  const record = decodeRecord(readText(join(dataDir, RECORD_FILE)) ?? '');
  return record && hostNameIn(record.home);
}

function readFineUptimeMs(): number | undefined {
  const seconds = Number.parseFloat(readText(LINUX_UPTIME) ?? '');
  return Number.isFinite(seconds) ? Math.round(seconds * 1000) : undefined;
}

/** Returns the file's inode and change time, which differ after any modification or copy, even a restore in place. */
function fileIdentity(path: string): string {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return `${stats?.ino} ${stats?.ctimeNs}`;
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}
