import { closeSync, constants, openSync, readFileSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { hostname, uptime } from 'node:os';
import { join } from 'node:path';
import type { Machine } from '../leases/serving-record.ts';
import { logDirectory } from './data-directory.ts';

const RECORD_FILE = 'serving';
const LINUX_UPTIME = '/proc/uptime';
const LINUX_BOOT_ID = '/proc/sys/kernel/random/boot_id';

/** The machine on which this process runs, with the serving record in `dataDir`. */
export function localMachine(dataDir: string, clusterId: string): Machine {
  const path = join(dataDir, RECORD_FILE);
  // `os.uptime()` has only whole seconds on macOS, and in some runtimes on Linux too.
  let fineUptimeMs = process.platform === 'linux' ? readFineUptimeMs() : undefined;
  return {
    home: () => `${hostname()} ${clusterId} ${fileIdentity(join(logDirectory(dataDir), 'identity'))}`,
    bootId: readText(LINUX_BOOT_ID)?.trim() ?? '',
    uptimeMs() {
      if (fineUptimeMs === undefined) return Math.floor(uptime()) * 1000;
      // If no file descriptor is free, keep the last value. No elapsed time is then credited, which is safe.
      fineUptimeMs = readFineUptimeMs() ?? fineUptimeMs;
      return fineUptimeMs;
    },
    uptimeResolutionMs: fineUptimeMs === undefined ? 1000 : 10,
    readRecord: () => readText(path),
    writeRecord(text) {
      // No truncation and no rename: a kill must not leave an empty file, and some file systems sync after either.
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

function readFineUptimeMs(): number | undefined {
  const seconds = Number.parseFloat(readText(LINUX_UPTIME) ?? '');
  return Number.isFinite(seconds) ? Math.round(seconds * 1000) : undefined;
}

/** Differs for every copy of the file, also for one that is restored in place. A change of the file changes it too. */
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
