/** The session TTLs of a pod's clients, as empty files in the data directory, which all its processes share. */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const TTL_FILE = /^session-ttl-(\d+)$/;

/**
 * Records the session TTL of a client, which may be in another process than the instance. Throws file system errors.
 */
export function recordSessionTtl(dataDir: string, ttlMs: number): void {
  writeFileSync(join(dataDir, `session-ttl-${Math.ceil(ttlMs)}`), '', { mode: 0o600 });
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
