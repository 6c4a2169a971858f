/** A line that should not have been committed, and its kind. */
export interface Leftover {
  readonly path: string;
  readonly line: number;
  readonly what: 'marker' | 'only' | 'machine path';
}

const marker = /\b(?:TODO|FIXME|XXX)\b/;
const machinePath = /(?:^|[^\w./-])\/(?:work|root|home)\/\w/;
// Exempt: licenses, the lockfile (whose hashes may match anything), and the two files that contain the search patterns.
const exempt = /(?:^|\/)LICENSE$|^pnpm-lock\.yaml$|^test\/architecture(?:\/tidy|\.test)\.ts$/;
const only = /\b(?:test|it|describe|suite|bench)(?:\.\w+)*\.only\b/;

/** Returns the lines of a file that have a to-do marker, a machine-specific path or a focused test. */
export function findLeftovers(path: string, text: string): Leftover[] {
  if (exempt.test(path)) return [];
  const leftovers: Leftover[] = [];
  for (const [index, content] of text.split('\n').entries()) {
    const line = index + 1;
    if (marker.test(content)) leftovers.push({ path, line, what: 'marker' });
    if (machinePath.test(content)) leftovers.push({ path, line, what: 'machine path' });
    if (path.endsWith('.test.ts') && only.test(content)) leftovers.push({ path, line, what: 'only' });
  }
  return leftovers;
}
