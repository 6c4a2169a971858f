// Loads this build and the newest release into one process, as when a dependency brings its own version of lockd.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { beforeAll, describe, expect, test } from 'vitest';
import { execute } from '../../scripts/lib/run.ts';
import { Release, reservePorts } from '../../tools/testkit/index.ts';
import { archive } from './archive.ts';

const APP = fileURLToPath(new URL('two-copies-app.mjs', import.meta.url));
const THIS = 'this build';
const LAST = 'the last release';

let work;
const urls = {};

beforeAll(() => {
  work = mkdtempSync(join(tmpdir(), 'lockd-two-copies-'));
  execFileSync('tar', ['-xzf', archive, '-C', work]);
  const release = new Release();
  urls[THIS] = pathToFileURL(join(work, 'package/dist/esm/index.js')).href;
  urls[LAST] = release.urlOf('lockd/dist/esm/index.js');
  return () => {
    release.remove();
    rmSync(work, { recursive: true, force: true });
  };
});

describe.each(['this-machine', '127.0.0.1'])('with %s as peers', (peers) => {
  test.each([
    [THIS, LAST],
    [LAST, THIS],
  ])('an instance of %s also serves a client of %s', async (first, second) => {
    const options = {
      peers,
      port: await reservePorts(101),
      dataDir: mkdtempSync(join(work, 'data-')),
      sessionTtl: '2m',
      ...(peers !== 'this-machine' && { secret: '6f1c9a0be3d74258'.repeat(4) }),
    };
    const output = await execute(process.execPath, [APP, JSON.stringify(options), urls[first], urls[second]], work);
    expect(output).toMatch(/^finished$/m);
  });
});
