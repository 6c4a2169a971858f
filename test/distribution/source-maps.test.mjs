// Follows stack traces of the packed archives to the TypeScript source, as in docs/operate/troubleshooting.md.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { root } from '../../scripts/lib/root.ts';
import { aliasOf, fileNameOf, publicPackages } from '../../scripts/package/contents.ts';
import { SOURCE_MAPS_FILE } from '../../scripts/package/source-maps.ts';
import { archives } from './archive.ts';

const FRAME = /(package\/packages\/\S+\.ts):(\d+):(\d+)/;
const BAD_PEERS = "await require('lockd').embed({ peers: 7 })";

let cwd;

beforeAll(() => {
  cwd = mkdtempSync(join(tmpdir(), 'lockd maps '));
  for (const description of publicPackages) {
    const folder = join(cwd, 'node_modules', aliasOf(description));
    mkdirSync(folder, { recursive: true });
    execFileSync('tar', ['-xzf', join(archives, fileNameOf(description)), '-C', folder, '--strip-components=1']);
  }
  execFileSync('tar', ['-xzf', join(archives, SOURCE_MAPS_FILE)], { cwd });
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

const node = (args, input) => spawnSync(process.execPath, args, { cwd, input, encoding: 'utf8' });
const translate = (input) => node(['package/translate-stack.mjs'], input);
const stackOf = (code, flags = []) =>
  node([...flags, '-e', `(async () => { ${code} })().catch((error) => console.log(error.stack))`]).stdout;
const linesOf = (...path) => readFileSync(join(cwd, ...path), 'utf8').split('\n');

test.each([
  ['an ES module', BAD_PEERS, [], /^new NodeStartError\(/],
  ['CommonJS', BAD_PEERS, ['--no-experimental-require-module'], /^new NodeStartError\(/],
  ['the SDK alone', "require('@lockd/client').webSocketTransport({ unknown: 7 })", [], /^new \w*Error\(/],
  ['the Raft library', "require('@lockd/raft').invariant(false, 'a')", [], /^new \w+\(/],
])('a stack trace of %s leads to the expression that created the error', (_name, code, flags, expression) => {
  const { stdout, stderr, status } = translate(stackOf(code, flags));
  expect([status, stderr]).toEqual([0, '']);
  expect(stdout).not.toContain('node_modules');
  const [, file, line, column] = FRAME.exec(stdout);
  expect(linesOf(file)[line - 1].slice(column - 1)).toMatch(expression);
});

test('a stack trace is translated inside a JSON log, and with the paths of Windows', () => {
  const stack = stackOf(BAD_PEERS).trim();
  const onWindows = stack.replaceAll(/file:\/\/[^:]+/g, (url) => `C:${url.slice(7).replaceAll('/', '\\')}`);
  for (const each of [stack, onWindows])
    expect(JSON.parse(translate(JSON.stringify({ each })).stdout).each).toBe(translate(stack).stdout.trim());
});

test.each([
  ['another build', '    at f (/app/node_modules/lockd/dist/esm/chunk-A-0.js:1:1)\n', /not of this build/],
  ['another package', '    at /app/node_modules/other/dist/esm/index.js:1:1\n', /has no position/],
])('a frame of %s stays as it is, with an error', (_name, stdout, error) => {
  expect(translate(stdout)).toMatchObject({ status: 1, stdout, stderr: expect.stringMatching(error) });
});

test("every throw statement of lockd's own code maps to one in the source, also in the worker and the command", () => {
  const files = readdirSync(join(cwd, 'node_modules/lockd/dist'), { recursive: true, encoding: 'utf8' });
  const wrong = [];
  let count = 0;
  for (const file of files.filter((name) => /\.js$|all\.cjs$/.test(name))) {
    const path = join('package/maps/lockd', `${file}.map`);
    const [text] = linesOf(path);
    expect(text).not.toContain(root);
    const map = new SourceMap(JSON.parse(text));
    for (const [line, code] of linesOf('node_modules/lockd/dist', file).entries()) {
      // With such a comment, --enable-source-maps would slow down each start.
      if (code.startsWith('//# sourceMappingURL')) wrong.push(file);
      for (const { index } of code.matchAll(/\bthrow new /g)) {
        const { originalSource, originalLine, originalColumn } = map.findEntry(line, index);
        if (!/packages\/.*\.ts$/.test(originalSource)) continue;
        count += 1;
        const source = linesOf(dirname(path), originalSource)[originalLine];
        if (!source.startsWith('throw new ', originalColumn)) wrong.push(`${file}:${line + 1}`);
      }
    }
  }
  expect(wrong).toEqual([]);
  expect(count).toBeGreaterThan(500);
});
