import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packInto } from '../../scripts/package/archive.mjs';

/** Packs the packages as for a release. */
export async function setup(): Promise<() => void> {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-archives-'));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  await packInto(folder).catch((error: unknown) => {
    remove();
    throw error;
  });
  process.env['TESTED_ARCHIVES'] = folder;
  return remove;
}
