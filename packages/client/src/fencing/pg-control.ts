/**
 * Finds the texts for PostgreSQL that can control the transaction, for as long as no command tag shows what they did.
 * Each pattern matches all such texts, and a few others.
 */

/** A statement can begin after a semicolon or a comment. Inside a transaction, a procedure cannot commit. */
function startOf(statement: string): RegExp {
  return new RegExp(String.raw`(?=${statement})(?<=(?:^|;|\*/|--[^\n\r]*[\n\r])\s*)`, 'i');
}

const CONTROL = startOf(String.raw`(?:BEGIN|START|COMMIT|END|PREPARE|ROLLBACK|ABORT)\b`);
/** A statement after a ROLLBACK commits by itself. */
const COMMIT = startOf(String.raw`(?:COMMIT|END|PREPARE)\b|(?:ROLLBACK|ABORT)\b[^;]*;\s*\S`);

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
