import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The root of the repository. Scripts work from here, whatever the current directory is. */
export const root = join(import.meta.dirname, '..', '..');

/** Where Node.js keeps the sources that it has stripped of their types and compiled. */
export const COMPILE_CACHE = join(root, '.tsbuild', 'compile-cache');

/** The fields of a package.json that the scripts read. Not every manifest has all of them. */
export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly packageManager: string;
  /** In the workspace's packages, each is the path of one file. */
  readonly exports: Readonly<Record<string, string>>;
  readonly peerDependencies: Readonly<Record<string, string>>;
  readonly [field: string]: unknown;
}

export function readJson<Content = Manifest>(...path: string[]): Content {
  return JSON.parse(readFileSync(join(root, ...path), 'utf8')) as Content;
}
