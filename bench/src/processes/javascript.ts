/** JavaScript for the processes whose start or memory is measured. Loading TypeScript would add to both. */

import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { buildSync } from 'esbuild';
import { prepareCommand } from '../../../scripts/package/prepare.ts';

const SOURCES = join(import.meta.dirname, '..');
/** As deep as the testkit, which a program may contain, and which finds the repository from its own place. */
const COMPILED = join(SOURCES, '../.tsbuild');

const programs = new Map<string, string>();
let command: Promise<string> | undefined;

/** Returns the path of a compiled program of the benchmarks, given its path below `src`. */
export function compiledProgram(source: string): string {
  return programs.getOrInsertComputed(source, () => {
    const entryPoints = [join(SOURCES, source)];
    const { outputFiles } = buildSync({ entryPoints, bundle: true, platform: 'node', format: 'esm', write: false });
    const file = join(COMPILED, `${basename(source, '.ts')}.js`);
    mkdirSync(COMPILED, { recursive: true });
    // Another benchmark may be starting this program.
    writeFileSync(`${file}.${process.pid}`, outputFiles[0]!.text);
    renameSync(`${file}.${process.pid}`, file);
    return file;
  });
}

/** Bundles lockd as for publishing, and resolves to the path of its command. */
export function bundledCommand(): Promise<string> {
  return (command ??= prepareCommand());
}
