import { fileURLToPath } from 'node:url';

/**
 * Path of the `lockd` command. This file must stay one folder below src/: the package's bundle, dist/esm, is at the
 * same depth.
 */
export const LOCKD: string = fileURLToPath(new URL('../../bin/lockd.js', import.meta.url));
