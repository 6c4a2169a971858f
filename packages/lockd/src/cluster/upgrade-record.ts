import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { giveToOwner } from '../storage/directory-owner.ts';

const FILE = 'upgraded.json';

/**
 * Returns when a data directory was upgraded to a version that supports cluster level `level`, in Unix milliseconds.
 *
 * The time is stored in a file beside the log, which earlier versions ignore. `start` is the number of times that a
 * node has started on the directory. If the file lacks the previous start, an earlier version ran in between, and the
 * time is reset to `wallMs`.
 */
export async function upgradedSince(dataDir: string, level: number, start: number, wallMs: number): Promise<number> {
  const path = join(dataDir, FILE);
  const before = await readRecord(path);
  const isSame = before?.level === level && before.start === start - 1 && before.sinceMs <= wallMs;
  const sinceMs = isSame ? before.sinceMs : wallMs;
  // A failed write is harmless: it only delays the automatic rise of the cluster level.
  await writeFile(path, `${JSON.stringify({ level, start, sinceMs })}\n`, { mode: 0o600 }).catch(() => undefined);
  giveToOwner(path);
  return sinceMs;
}

interface UpgradeRecord {
  readonly level: number;
  readonly start: number;
  readonly sinceMs: number;
}

async function readRecord(path: string): Promise<UpgradeRecord | undefined> {
  try {
    const value = JSON.parse(await readFile(path, 'utf8')) as Partial<UpgradeRecord> | null;
    const isWhole = [value?.level, value?.start, value?.sinceMs].every((field) => Number.isFinite(field));
    return isWhole ? (value as UpgradeRecord) : undefined;
  } catch {
    return undefined;
  }
}
