import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

const FILE = 'upgraded.json';

/**
 * Returns since when programs of this cluster level use a data directory. Wall clock, milliseconds since 1970.
 *
 * The time is in a file beside the log, which earlier versions ignore. `start` counts the starts of the directory. If
 * the last start is not in the file, an earlier version ran in between, and the time begins again.
 */
export async function upgradedSince(dataDir: string, level: number, start: number, wallMs: number): Promise<number> {
  const path = join(dataDir, FILE);
  const before = await readRecord(path);
  const isSame = before?.level === level && before.start === start - 1 && before.sinceMs <= wallMs;
  const sinceMs = isSame ? before.sinceMs : wallMs;
  // If the file cannot be written, the level rises later, or when an operator asks for it.
  await writeFile(path, `${JSON.stringify({ level, start, sinceMs })}\n`, { mode: 0o600 }).catch(() => undefined);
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
