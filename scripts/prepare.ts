// Builds the published package in the root. Package managers run this when they install lockd from its git URL.
import { installForBuild } from './lib/setup.ts';

const code = await installForBuild();
if (code !== 0) process.exit(code);
// Imported late, because esbuild is missing before the first installation.
const { prepareRoot } = await import('./package/prepare.ts');
await prepareRoot();
