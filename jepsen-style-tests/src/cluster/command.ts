import { fileURLToPath } from 'node:url';

/** The unbundled `lockd` command. It consists of separate modules, so bugs can be planted in it. */
export const BUILT_LOCKD: string = fileURLToPath(new URL('../../../packages/lockd/bin/lockd.js', import.meta.url));

/** The `lockd` command. Tests set the variable to a bundle, as users get it: it starts in half the time. */
export const LOCKD_BIN: string = process.env['TESTED_COMMAND'] ?? BUILT_LOCKD;
