// `npm run deps`: updates node_modules and both lockfiles after a change of dependencies in a package.json. Arguments
// go to pnpm: `npm run deps -- add ws --filter lockd`.

import { updateNpmLockfile } from './lib/npm-lockfile.mjs';
import { pnpm } from './lib/run.mjs';
import { forgetInstall, install } from './lib/setup.mjs';

const args = process.argv.slice(2);
forgetInstall();
process.exitCode =
  (await pnpm(args.length > 0 ? args : ['install', '--no-frozen-lockfile'])) ||
  (await updateNpmLockfile()) ||
  (await install());
