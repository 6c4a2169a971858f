// `npm run pack`: packs the packages into dist/, so that other projects can install them.
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { readAddresses } from './lib/addresses.ts';
import { root } from './lib/root.ts';
import { packInto } from './package/archive.ts';

const addresses = readAddresses('pack');
const folder = join(root, 'dist');
rmSync(folder, { recursive: true, force: true });
await packInto(folder, addresses);
for (const file of readdirSync(folder).filter((name) => name.endsWith('.tgz')))
  process.stdout.write(`${join(folder, file)}\n`);
