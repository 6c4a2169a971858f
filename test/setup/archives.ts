import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packInto } from '../../scripts/package/archive.ts';

/** Packs the packages as for a release, unless TESTED_ARCHIVES names a folder with those of one. */
export async function setup(): Promise<(() => void) | undefined> {
  if (process.env['TESTED_ARCHIVES'] !== undefined) return undefined;
  const folder = mkdtempSync(join(tmpdir(), 'lockd-archives-'));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  await packInto(folder).catch((error: unknown) => {
    remove();
    throw error;
  });
  process.env['TESTED_ARCHIVES'] = folder;
  return remove;
}
