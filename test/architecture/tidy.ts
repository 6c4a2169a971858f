/** A line that should not have been committed, and its kind. */
export interface Leftover {
  readonly path: string;
  readonly line: number;
  readonly what: 'marker' | 'only' | 'machine path' | 'replaced method';
}

const marker = /\b(?:TODO|FIXME|XXX)\b/;
const machinePath = /(?:^|[^\w./-])\/(?:work|root|home)\/\w/;
// Exempt: licenses, the lockfile (whose hashes may match anything), and the two files that contain the search patterns.
const exempt = /(?:^|\/)LICENSE$|^pnpm-lock\.yaml$|^test\/architecture(?:\/tidy|\.test)\.ts$/;
const only = /\b(?:test|it|describe|suite|bench)(?:\.\w+)*\.only\b/;
const production = /^packages\/[^/]+\/src\/(?!testing\/)/;
// A function literal that is assigned to a member of another object. DOM handlers, such as `onopen`, are exempt.
const assignedFunction = /(?<!this)\.(?!on[a-z]+ )(\w+) = (?:async )?(?:\([^()]*\)(?:: .+)? =>|function\b)/;

/**
 * Returns the lines of a file that have a to-do marker, a machine-specific path, a focused test or a replaced method.
 */
export function findLeftovers(path: string, text: string): Leftover[] {
  if (exempt.test(path)) return [];
  const leftovers: Leftover[] = [];
  for (const [index, content] of text.split('\n').entries()) {
    const line = index + 1;
    if (marker.test(content)) leftovers.push({ path, line, what: 'marker' });
    if (machinePath.test(content)) leftovers.push({ path, line, what: 'machine path' });
    if (path.endsWith('.test.ts') && only.test(content)) leftovers.push({ path, line, what: 'only' });
    const member = production.test(path) ? assignedFunction.exec(content)?.[1] : undefined;
    // An optional function that the same file declares is its own state, such as the end of a pending timer.
    if (member !== undefined && !text.includes(` ${member}: (() => void) | undefined;`))
      leftovers.push({ path, line, what: 'replaced method' });
  }
  return leftovers;
}
