// Checks the packed archives: their entry points and files, and that they run.

import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { runInstalled } from '../../scripts/lib/installed.mjs';
import { quietTool } from '../../scripts/lib/run.mjs';
import { publicPackages } from '../../scripts/package/contents.mjs';
import { archives } from './archive.ts';

const files = readdirSync(archives);

test('packing produces one npm archive for each public package', () => {
  expect(files).toHaveLength(publicPackages.length);
});

describe.each(files)('%s', (file) => {
  const archive = join(archives, file);
  const content = execFileSync('tar', ['-tzf', archive], { encoding: 'utf8' }).split('\n');

  test('each npm archive contains the licenses, the README and the entry points', () => {
    const needed = ['LICENSE', 'README.md', 'dist/THIRD-PARTY-LICENSES', 'dist/esm/index.js', 'dist/cjs/index.cjs'];
    const missing = needed.filter((path) => !content.includes(`package/${path}`));
    expect(missing).toEqual([]);
  });

  test('each npm archive contains no tests, tools or compiler files', () => {
    // Allow the tsconfig files of the framework examples, which are complete projects.
    const surplus = content.filter(
      (path) =>
        /\.tsbuildinfo$|^package\/(?:test|tools)\//.test(path) ||
        (/\/tsconfig[^/]*\.json$/.test(path) && !path.startsWith('package/examples/frameworks/')),
    );
    expect(surplus).toEqual([]);
  });

  test('each npm archive passes publint', async () => {
    expect(await quietTool('publint', ['--strict', archive])).toBe(0);
  });
});

test('an application that imports the unpacked npm archives can start a node and acquire a lock', async () => {
  expect(await runInstalled(archives)).toBe(0);
});
