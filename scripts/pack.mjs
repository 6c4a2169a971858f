// `npm run pack`: packs the packages into dist/, so that other projects can install them.
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { readAddresses } from './lib/addresses.mjs';
import { root } from './lib/root.mjs';
import { build, install } from './lib/setup.mjs';

const addresses = readAddresses('pack');
const folder = join(root, 'dist');
const code = (await install()) || (await build());
if (code !== 0) process.exit(code);
// Import this late: in a fresh clone, the bundler that it needs exists only after the installation.
const { packInto } = await import('./package/archive.mjs');
rmSync(folder, { recursive: true, force: true });
await packInto(folder, addresses);
for (const file of readdirSync(folder).filter((name) => name.endsWith('.tgz')))
  process.stdout.write(`${join(folder, file)}\n`);
