import { createHash, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync, version } from 'esbuild';

/** Has one file for each source, which begins with the hash of the compiler's input. All processes share it. */
const CACHE = join(import.meta.dirname, '../../.tsbuild/typescript');

const hashOf = (text) => createHash('sha256').update(text).digest('hex');

/** A module hook that compiles TypeScript. Unlike the type stripping of Node.js, it caches its results. */
export function load(url, context, nextLoad) {
  const file = new URL(url);
  if (!file.pathname.endsWith('.ts')) return nextLoad(url, context);
  const source = compile(readFileSync(file, 'utf8'), {
    loader: 'ts',
    target: 'node26',
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    sourcefile: `file://${file.pathname}`,
    sourcemap: 'inline',
    sourcesContent: false,
  });
  return { format: 'module', source, shortCircuit: true };
}

function compile(text, options) {
  const path = join(CACHE, hashOf(options.sourcefile));
  const input = hashOf(JSON.stringify([version, options]) + text);
  const cached = existsSync(path) ? readFileSync(path, 'utf8') : '';
  if (cached.startsWith(input)) return cached.slice(input.length);
  const { code } = transformSync(text, options);
  const partial = `${path}.${randomUUID()}`;
  try {
    mkdirSync(CACHE, { recursive: true });
    writeFileSync(partial, input + code);
    renameSync(partial, path);
  } catch {
    // Windows cannot replace a file that another process reads. The next process then compiles it again.
    rmSync(partial, { force: true });
  }
  return code;
}
