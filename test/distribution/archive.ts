import { join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };

/** The folder that test/setup/archives.ts packs into, once for all of these tests. */
export const archives = process.env['TESTED_ARCHIVES'] as string;
export const archive = join(archives, `lockd-${manifest.version}.tgz`);
