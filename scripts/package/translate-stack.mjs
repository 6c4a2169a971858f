// `node translate-stack.mjs < FILE`: copies a stack trace or a log, and replaces each position in lockd's bundled code
// with its position in the source. This file is part of a release's archive of source maps, and runs only there.
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { createInterface } from 'node:readline';

const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'));
/** `folders` has the folder of each package's maps, by each name under which it can be installed. */
const { version, folders } = readJson(join(import.meta.dirname, 'package.json'));

/** The path begins after `at`, `(` or a quote. It can have spaces, and backslashes on Windows. */
const POSITION = /(?<=^|\bat (?:async )?|[("'])((?:(?!\bat )[^("'\n]){0,1000}?\.c?js):(\d+):(\d+)/g;
const BUNDLED = /(?:^|\/)((?:@[^/]+\/)?[^/]+)\/dist\/((?:esm|cjs|browser)\/[^/]+)$/;

const maps = new Map();
const unknown = new Set();
let count = 0;

if (process.argv.length > 2) {
  process.stderr.write('usage: node translate-stack.mjs < FILE\n');
  process.exit(64);
}
for await (const line of createInterface({ input: process.stdin, crlfDelay: Infinity }))
  process.stdout.write(`${line.replaceAll(POSITION, translate)}\n`);
if (unknown.size > 0)
  fail(`${[...unknown].join(', ')}: not of this build of lockd ${version}. Use the maps of the installed release`);
else if (count === 0) fail(`the input has no position in the dist folder of ${Object.keys(folders).join(', ')}`);

function translate(position, path, line, column) {
  const [, name, file] = BUNDLED.exec(path.replaceAll(/\\+/g, '/')) ?? [];
  if (!Object.hasOwn(folders, name)) return position;
  const map = join(import.meta.dirname, folders[name], `${file}.map`);
  if (!existsSync(map)) {
    // The CommonJS entry points are one generated line each.
    if (!file.startsWith('cjs/')) unknown.add(file);
    return position;
  }
  if (!maps.has(map)) maps.set(map, new SourceMap(readJson(map)));
  const { originalSource, originalLine, originalColumn } = maps.get(map).findEntry(line - 1, column - 1);
  if (originalSource === undefined) return position;
  count += 1;
  const source = relative('.', join(dirname(map), originalSource)).replaceAll('\\', '/');
  return `${source}:${originalLine + 1}:${originalColumn + 1}`;
}

function fail(reason) {
  process.stderr.write(`translate-stack: ${reason}\n`);
  process.exitCode = 1;
}
