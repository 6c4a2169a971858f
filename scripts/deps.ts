// `npm run deps`: updates node_modules and the lockfile after a change of dependencies in a package.json. Arguments
// go to pnpm: `npm run deps -- add ws --filter lockd`.
import { pnpm } from './lib/run.ts';
import { forgetInstall, install } from './lib/setup.ts';

const args = process.argv.length > 2 ? process.argv.slice(2) : ['install', '--no-frozen-lockfile'];
forgetInstall();
// Otherwise `prepare` would build the published package.
process.exitCode = (await pnpm(args, { env: { pnpm_config_ignore_scripts: 'true' } })) || (await install());
