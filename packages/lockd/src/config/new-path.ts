import { existsSync } from 'node:fs';
import { printableJson } from '@lockd/client/protocol';

/** What a new file or directory has in its name only by mistake, and what to do. */
const MISTAKES: readonly (readonly [odd: RegExp, remedy: string])[] = [
  [/^~(?=\/|$)/, 'give the whole path, because only a shell knows your home directory'],
  [/\$(?:\w+|\{[^}]*\}?|\(.*)|%[A-Z_]{2,}%/i, 'write what it stands for, because nothing replaces it here'],
  // Files of variables, such as those of Docker and systemd, have comments only on lines of their own.
  [/(?<!\s)\s+#(?!\d).*/s, 'put the comment on a line of its own'],
  [/\ufffd/, 'save the file that the path comes from as UTF-8'],
  // Some come with a path that was copied, and nobody sees them.
  [/^["'\s]|["'\s]$|[\p{Cc}\u200b\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]/u, 'leave it out'],
];

/**
 * Returns what is wrong with a path if nothing is there yet, and what is made there would get a name that nobody means. A node would begin without its data, or keep
 * them where they are lost with its container.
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
