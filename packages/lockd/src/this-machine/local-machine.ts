import { closeSync, constants, openSync, readFileSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { logDirectory } from '../storage/data-directory.ts';
import { giveToOwner } from '../storage/directory-owner.ts';
import { decodeRecord, hostNameIn, type Machine } from './serving-record.ts';
import type { Uptime } from './uptime.ts';

const RECORD_FILE = 'serving';
const LINUX_BOOT_ID = '/proc/sys/kernel/random/boot_id';

/**
 * Returns this machine's identity and uptime, and access to the `serving` file in `dataDir`. That file records the
 * latest time at which the node may have been serving, so that a restart can compute the downtime.
 */
export function localMachine(dataDir: string, clusterId: string, uptime: Uptime): Machine {
  const path = join(dataDir, RECORD_FILE);
  return {
    home: () => `${hostname()} ${clusterId} ${fileIdentity(join(logDirectory(dataDir), 'identity'))}`,
    bootId: bootId(),
    uptimeMs: () => uptime.readMs(),
    uptimeResolutionMs: uptime.resolutionMs,
    readRecord: () => readText(path),
    writeRecord(text) {
      // Overwrite in place. After a truncation, a kill would leave an empty file, and some file systems do a slow sync
      // after a truncation or rename.
      const file = openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
      try {
        giveToOwner(path);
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

/** Identifies the current boot. Empty if the system has no such ID. */
export function bootId(): string {
  return readText(LINUX_BOOT_ID)?.trim() ?? '';
}

/** Returns the host name of the last node that has served from `dataDir`. In Docker, that is its container's ID. */
export function lastHostName(dataDir: string): string | undefined {
  const record = decodeRecord(readText(join(dataDir, RECORD_FILE)) ?? '');
  return record && hostNameIn(record.home);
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
