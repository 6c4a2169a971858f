// Installs and builds what has changed, then runs an installed tool: node scripts/run-tool.mjs TOOL ARGS…
import { tool } from './lib/run.mjs';
import { build, install } from './lib/setup.mjs';

const [name, ...args] = process.argv.slice(2);
// The formatter follows no import. The others need the built packages, and should run despite a type error.
const prepare = () => (name === 'biome' ? 0 : build(['--noCheck']));
process.exitCode = (await install()) || (await prepare()) || (await tool(name, args));
