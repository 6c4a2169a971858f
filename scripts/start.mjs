// `npm start`: starts a cluster of three nodes on this machine. Arguments after `--` go to `lockd cluster`.
import { join } from 'node:path';
import { optionsKeptByNpm } from './lib/npm-options.mjs';
import { root } from './lib/root.mjs';
import { becomeNode } from './lib/run.mjs';
import { build, install } from './lib/setup.mjs';

const code = (await install()) || (await build());
if (code !== 0) process.exit(code);
const lockd = join(root, 'packages', 'lockd', 'bin', 'lockd.js');
const args = process.argv.slice(2);
const problem = optionsKeptByNpm([lockd, 'cluster'], args);
if (problem !== undefined) {
  process.stderr.write(`${problem}\n`);
  process.exit(64);
}
if (!args.includes('--help') && !args.includes('-h'))
  process.stderr.write('starting the nodes, and waiting for them to elect a leader\n');
becomeNode([lockd, 'cluster', '--data-dir', '.lockd', ...args]);
