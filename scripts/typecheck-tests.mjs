// Type-checks the tests against the sources of the packages, so no build is needed before. Arguments are folders to
// check: node scripts/typecheck-tests.mjs packages/raft
import { join } from 'node:path';
import { root } from './lib/root.mjs';
import { tool } from './lib/run.mjs';
import { install } from './lib/setup.mjs';

const code = await install();
if (code !== 0) process.exit(code);
const given = process.argv.slice(2);
// All tests are one project: the compiler then reads the sources of the packages once, not once for each folder.
const projects = given.length > 0 ? given.map((folder) => join(root, folder, 'test')) : ['tsconfig.test.json'];
let failed = 0;
for (const project of projects) if ((await tool('tsc', ['--project', project])) !== 0) failed += 1;
process.exitCode = failed === 0 ? 0 : 1;
