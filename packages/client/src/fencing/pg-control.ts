/**
 * Finds the texts for PostgreSQL that can control the transaction, for as long as no command tag shows what they did.
 * Each pattern matches all such texts, and a few others.
 */

/** A statement can follow a semicolon or a comment. The keyword is matched first, which is faster for a bulk text. */
function startingWith(keywords: string): string {
  return String.raw`\b(?:${keywords})\b(?<=(?:^|;|\*/|--[^\n\r]*[\n\r])\s*\w+)`;
}

/** Inside a transaction, a procedure can do none of this. */
const CONTROL = new RegExp(startingWith('BEGIN|START|COMMIT|END|PREPARE|ROLLBACK|ABORT'), 'i');
/** A statement after a ROLLBACK commits by itself. */
const COMMIT = new RegExp(
  String.raw`${startingWith('COMMIT|END|PREPARE')}|${startingWith('ROLLBACK|ABORT')}[^;]*;\s*\S`,
  'i',
);

/** Whether `query` can begin or end a transaction, or return to a savepoint. A needless match pauses a pipeline. */
export function canControl(query: unknown): boolean {
  return matches(CONTROL, query);
}

/** A needless match costs a retry. */
export function canCommit(query: unknown): boolean {
  return matches(COMMIT, query);
}

/** `query` is the first argument of pg's `query`. True without a text, as for the name of a prepared statement. */
function matches(pattern: RegExp, query: unknown): boolean {
  // A stream of pg-query-stream has its text in its cursor.
  const { text, cursor } = (query ?? {}) as { readonly text?: unknown; readonly cursor?: { readonly text?: unknown } };
  const sql = text ?? cursor?.text ?? query;
  return typeof sql !== 'string' || pattern.test(sql);
}
