import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, realpathSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { neighbouringPorts } from '@lockd/testkit';
import { describe, expect, test } from 'vitest';
import { cacheDirectoryIn } from '../../../src/support/compile-cache.ts';
import { PACKAGE } from '../../support/embedded.ts';
import { temporaryDirectory } from '../helpers.ts';

const uid = process.geteuid?.() ?? -1;
const NAME = `lockd-compile-cache-${uid}`;

function makeDirectory(path: string, mode: number): string {
  mkdirSync(path);
  chmodSync(path, mode);
  return realpathSync(path);
}

// Others can write to the temporary directory of some machines.
const canRun = process.env['CI_REQUIRE_ALL'] === '1' || (uid >= 0 && cacheDirectoryIn(tmpdir(), uid) !== undefined);

describe.skipIf(!canRun)('the compile cache', () => {
  test('gets a private directory in a shared temporary directory', () => {
    const shared = makeDirectory(join(temporaryDirectory(), 'tmp'), 0o1777);
    expect(cacheDirectoryIn(shared, uid)).toBe(join(shared, NAME));
    expect(statSync(join(shared, NAME)).mode & 0o777).toBe(0o700);
  });

  test.each<[string, (parent: string) => unknown]>([
    ['is open to others', (parent) => makeDirectory(join(parent, NAME), 0o770)],
    ['is a link', (parent) => symlinkSync(temporaryDirectory(), join(parent, NAME))],
    ['can be renamed by others', (parent) => chmodSync(parent, 0o777)],
    ['has a parent that others can rename', (parent) => chmodSync(join(parent, '..'), 0o777)],
  ])('is not used if its directory %s', (_, prepare) => {
    const parent = makeDirectory(join(temporaryDirectory(), 'tmp'), 0o755);
    prepare(parent);
    expect(cacheDirectoryIn(parent, uid)).toBeUndefined();
  });

  test('is not used if its directory belongs to another user', () => {
    expect(cacheDirectoryIn(temporaryDirectory(), uid + 1)).toBeUndefined();
  });

  test('is emptied above 300 files', () => {
    const parent = temporaryDirectory();
    const entries = (): unknown[] => readdirSync(cacheDirectoryIn(parent, uid) as string);
    expect(entries()).toEqual([]);
    const folder = makeDirectory(join(parent, NAME, 'v24'), 0o700);
    for (let count = 0; count < 299; count++) writeFileSync(join(folder, String(count)), '');
    expect(entries()).toEqual(['v24']);
    writeFileSync(join(parent, NAME, '.DS_Store'), '');
    expect(entries()).toEqual([]);
  });

  test("is filled before the first lock, and is not the application's", async () => {
    const TMPDIR = temporaryDirectory();
    const options = { peers: 'this-machine', dataDir: temporaryDirectory(), port: await neighbouringPorts(1) };
    const program = `const locks = await (await import(${JSON.stringify(PACKAGE)})).embed(${JSON.stringify(options)});
      await locks.acquire('job');
      const { readdirSync, statSync } = await import('node:fs');
      const folder = process.env.TMPDIR;
      const sizes = readdirSync(folder, { recursive: true }).map((name) => statSync(folder + '/' + name).size);
      // Only the code of the node is this large.
      console.log(sizes.some((size) => size > 200_000), (await import('node:module')).getCompileCacheDir());
      await locks.close({ force: true });`;
    const args = ['--no-warnings', '--input-type=module', '-e', program];
    expect(execFileSync(process.execPath, args, { env: { TMPDIR, NODE_COMPILE_CACHE: '' } }).toString()).toBe(
      'true undefined\n',
    );
  });
});
