import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { asLockd } from '../../scripts/package/contents.ts';

/** The folder with the npm archives, which test/setup/archives.ts packs once for all distribution tests. */
export const archives = process.env['TESTED_ARCHIVES'] as string;
export const archive = join(archives, `lockd-${manifest.version}.tgz`);
/** The argument of `npm install` after which a project can import `lockd`, whatever the published name is. */
export const installable = asLockd(archive);
export const archiveNames = readdirSync(archives).filter((name) => name.endsWith('.tgz'));
