import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { repositoryFiles } from '../../scripts/lib/repository.ts';

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');

const textFile =
  /\.(?:[cm]?[jt]s|tsx|json|jsonl|jsonc|md|ya?ml|html|css|sh|txt|toml|service)$|(?:^|\/)(?:\.ci\/\w+|LICENSE|Dockerfile|\.[\w-]+)$/;
const sourceFile = /\.(?:[cm]?js|m?ts|tsx)$/;
const sizeBytesMax = 2 * 1024 * 1024;

/** Returns the content of every text file of the repository, by its path from the root with `/` separators. */
export function readRepository(): Map<string, string> {
  const texts = new Map<string, string>();
  for (const path of repositoryFiles()) {
    const file = join(root, path);
    if (!textFile.test(path) || !existsSync(file) || statSync(file).size > sizeBytesMax) continue;
    texts.set(path, readFileSync(file, 'utf8'));
  }
  return texts;
}

/**
 * Returns the source modules among these files. Omits declaration files, and the framework examples, which follow their
 * framework's conventions.
 */
export function modulesOf(texts: ReadonlyMap<string, string>): Map<string, string> {
  return new Map(
    [...texts].filter(([path]) => sourceFile.test(path) && !/\.d\.[cm]?ts$|^examples\/frameworks\//.test(path)),
  );
}
