import { existsSync } from 'node:fs';
import { printableJson } from '@lockd/client/portable';

/** Parts of a new path that are almost always a mistake, each with its remedy. */
const MISTAKES: readonly (readonly [odd: RegExp, remedy: string])[] = [
  [/^~(?=\/|$)/, 'use an absolute path, because only a shell expands ~'],
  [/\$(?:\w+|\{[^}]*\}?|\(.*)|%[A-Z_]{2,}%/i, 'lockd does not expand variables, so give the actual path'],
  // The env files of Docker and systemd allow comments only on separate lines.
  [/(?<!\s)\s+#(?!\d).*/s, 'put the comment on a line of its own in the env file'],
  [/\ufffd/, 'save the file that the path comes from as UTF-8'],
  // Quotes and invisible characters come along when a path is copied.
  [/^["'\s]|["'\s]$|[\p{Cc}\u200b\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]/u, 'remove it'],
];

/**
 * Returns an error message if `path` does not exist and its name is probably a mistake. A node would otherwise start
 * without its data, or store it outside its volume.
 */
export function newPathProblem(path: string, what: 'directory' | 'file'): string | undefined {
  if (existsSync(path)) return undefined;
  for (const [pattern, remedy] of MISTAKES) {
    const [odd] = pattern.exec(path) ?? [];
    if (odd !== undefined)
      return `${printableJson(path)}: the new ${what} would have ${printableJson(odd)} in its name: ${remedy}`;
  }
  return undefined;
}
