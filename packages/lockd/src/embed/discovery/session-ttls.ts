/**
 * The session TTLs of an instance's clients, as empty files in the data directory, which all its processes share. A
 * cluster that the instances create by themselves first waits that long for old sessions to expire.
 */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { durationMs } from '@lockd/client/portable';
import { DEFAULT_SESSION_TTL_MS, LIMITS } from '@lockd/client/protocol';
import { giveToOwner } from '../../storage/directory-owner.ts';
import { NodeStartError } from '../../storage/node-error.ts';

const TTL_FILE = /^session-ttl-(\d+)$/;

/** Records a client's `sessionTtl`. Ignores an invalid value, which `connect` rejects. Throws a `NodeStartError`. */
export function recordSessionTtl(dataDir: string, given: unknown): void {
  const ttlMs = durationMs(given === undefined || given === '' ? DEFAULT_SESSION_TTL_MS : given);
  if (ttlMs === undefined || ttlMs < LIMITS.minTtlMs || ttlMs > LIMITS.maxTtlMs) return;
  const path = join(dataDir, `session-ttl-${Math.ceil(ttlMs)}`);
  try {
    writeFileSync(path, '', { mode: 0o600 });
    giveToOwner(path);
  } catch (error) {
    throw new NodeStartError('data-directory', `cannot write to ${dataDir} (${(error as Error).message})`, error);
  }
}

/** Returns the largest recorded session TTL, or undefined if there is none or the directory cannot be read. */
export function largestSessionTtlMs(dataDir: string): number | undefined {
  try {
    const recorded = readdirSync(dataDir).flatMap((name) => TTL_FILE.exec(name)?.[1] ?? []);
    return recorded.length === 0 ? undefined : Math.max(...recorded.map(Number));
  } catch {
    return undefined;
  }
}
