import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { neighbouringPorts } from '@lockd/testkit';
import { expect, test } from 'vitest';
import { temporaryDirectory } from './embed/helpers.ts';
import { PACKAGE } from './support/embedded.ts';

const STATIC_IMPORTS = /(?:from|import)\s*"(\.\/[\w-]+\.js)"/g;
const ALL_IMPORTS = /(?:from|import\(?)\s*"(\.\/[\w-]+\.js)"/g;
const textOf = (file: string): string => readFileSync(new URL(file, PACKAGE), 'utf8');
const WORKER = readdirSync(new URL('.', PACKAGE)).find((name) => /^server-worker-\w+\.js$/.test(name));

test.each([
  ['index.js', 5, STATIC_IMPORTS],
  ['client.js', 5, STATIC_IMPORTS],
  [WORKER, 25, ALL_IMPORTS],
])('the built %s loads at most %i files, because each file slows the start of a script', (entry, most, imports) => {
  const files = new Set([`./${entry}`]);
  for (const file of files) for (const [, path] of textOf(file).matchAll(imports)) files.add(path as string);
  expect(files.size).toBeGreaterThan(1);
  expect(files.size).toBeLessThanOrEqual(most);
});

test('no built file has a giant line, which Node.js would print for an uncaught error', () => {
  const files = readdirSync(new URL('.', PACKAGE));
  expect(files.filter((file) => /^.{1000}/m.test(textOf(file)))).toEqual([]);
});

test('an uncaught error has function names in its stack trace', () => {
  const program = `await (await import(${JSON.stringify(PACKAGE)})).embed({ peers: 7 })`;
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' });
  expect(stderr).toContain('at parseOptions');
});

test("an application's stubs of fs and crypto do not reach lockd", async () => {
  const options = { peers: 'this-machine', dataDir: temporaryDirectory(), port: await neighbouringPorts(1) };
  const program = `import { embed } from ${JSON.stringify(PACKAGE)};
    process.getBuiltinModule('fs').existsSync = () => false;
    process.getBuiltinModule('crypto').randomBytes = (size) => Buffer.alloc(size);
    await (await embed(${JSON.stringify(options)})).close();`;
  const args = ['--no-warnings', '--input-type=module', '-e', program];
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
  expect(readFileSync(join(options.dataDir, 'token'), 'utf8')).toMatch(/[1-9a-f]/);
});
