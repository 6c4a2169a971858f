import { invalid } from '../errors/errors.ts';
import { canonicalName, nameProblem } from '../protocol/index.ts';
import { FenceConflict, isRetryable, StaleToken } from './errors.ts';
import { type SqlDialect, STATEMENTS, type Statement } from './statements.ts';

/** What the guard needs of a lock: a `HeldLock`, or what another process was told of one. */
export interface FencedLock {
  readonly name: string;
  /** All names of the lock, if it has several. */
  readonly names?: readonly string[] | undefined;
  readonly token: number;
  /** The slot of a permit. Each slot has a fence of its own. */
  readonly slot?: number | undefined;
  /** All slots, if several permits were asked for in one acquire. */
  readonly slots?: readonly number[] | undefined;
}

/**
 * Runs one statement in the caller's transaction, and returns what the driver does: rows, `{ rows }` or `[rows, fields]`, or a promise
 * of these. A row is an object.
 */
export type Query<Result = unknown> = (sql: string, values: string[]) => Result;

/** A promise if the driver gives promises. Where the types do not say what it gives, it has to be awaited. */
export type Guarded<Result> = unknown extends Result
  ? Promise<void> | undefined
  : Result extends PromiseLike<unknown>
    ? Promise<void>
    : undefined;

export interface SqlFenceOptions {
  /**
   * Name of the table, `lockd_fences` by default. Letters, digits and `_`; a schema may stand before it, as in
   * `app.fences`.
   */
  readonly table?: string;
}

export interface SqlFence {
  /** The statement that creates the table if it is not there, for a migration. */
  readonly createTable: string;
  /**
   * Lets the transaction go on if no larger token of this lock has been seen, and keeps transactions with other tokens out until it ends.
   * Call it first in every transaction under the lock, also in one that only reads, and wait for it. Whatever it throws, roll back.
   *
   * Throws `StaleToken` if the lock was lost, `FenceConflict` if the whole transaction should be repeated, LOCKD_INVALID for what is
   * not a lock, and other errors of the database as they are. Rejects with these if the driver gives promises.
   */
  guard<Result>(lock: FencedLock, query: Query<Result>): Guarded<Result>;
}

/** The fence in a SQL database. It keeps nothing in memory: make one wherever it is needed. */
export function sqlFence(dialect: SqlDialect, options: SqlFenceOptions = {}): SqlFence {
  if (!Object.hasOwn(STATEMENTS, dialect))
    throw invalid(`sqlFence(dialect) knows ${Object.keys(STATEMENTS).join(', ')}, not ${JSON.stringify(dialect)}`);
  const table = options.table ?? 'lockd_fences';
  if (!/^[a-z_]\w*(\.[a-z_]\w*)?$/i.test(table))
    throw invalid(`\`table\` is a name like lockd_fences or app.lockd_fences, not ${JSON.stringify(table)}`);
  const { createTable, raise } = STATEMENTS[dialect](table);

  function* steps(lock: FencedLock): Steps {
    const { token, slot, slots = [] } = checkLock(lock);
    const names = [lock.name, ...(lock.names ?? [])];
    const places = slots.length === 0 ? [slot] : slots;
    const rows = new Map(places.flatMap((place) => names.map((name) => [rowName(name, place), name])));
    // In one order for everybody, or two transactions could wait for each other.
    for (const [row, name] of [...rows].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
      let result: unknown;
      for (const statement of raise(row, String(token))) result = yield { ...statement, name };
      // Above 2^53 the number is rounded, but it is still larger than every token of a lock.
      const highest = Number(firstRow(result)?.token ?? Number.NaN);
      if (highest > token) throw new StaleToken(name, token, highest);
      if (highest !== token) throw invalid('`query` has to return the rows of its statement, as objects');
    }
  }

  return {
    createTable,
    guard: <Result>(lock: FencedLock, query: Query<Result>) => {
      if (typeof query !== 'function') throw invalid('guard(lock, query) needs a function that runs a statement');
      return run(steps(lock), query) as Guarded<Result>;
    },
  };
}

/** Statements to run, each with the lock's name for errors. Takes the result of each. */
type Steps = Generator<Statement & { readonly name: string }, void, unknown>;

/** Runs all steps: at once if `query` returns results, as drivers of SQLite do, and behind a promise if it returns promises. */
function run(steps: Steps, query: Query, result?: unknown): Promise<void> | undefined {
  let answer = result;
  for (;;) {
    const step = steps.next(answer);
    if (step.done) return undefined;
    const { sql, values, name } = step.value;
    const fail = (error: unknown): never => {
      throw isRetryable(error) ? new FenceConflict(name, error) : error;
    };
    try {
      answer = query(sql, values);
    } catch (error) {
      fail(error);
    }
    if (isPromise(answer)) return Promise.resolve(answer).then((settled) => run(steps, query, settled), fail);
  }
}

function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function';
}

function checkLock(lock: FencedLock): FencedLock {
  if (typeof lock?.name !== 'string' || !Number.isSafeInteger(lock.token) || lock.token < 1)
    throw invalid('guard(lock, query) needs a held lock, or its { name, token } with the token as a number');
  return lock;
}

/** The first row in what a driver returned, if that is a row at all. */
function firstRow(result: unknown): { readonly token?: unknown } | undefined {
  const rows = Array.isArray(result) ? result : (result as { readonly rows?: unknown } | undefined)?.rows;
  const first: unknown = Array.isArray(rows) ? rows[0] : undefined;
  return (Array.isArray(first) ? first[0] : first) as { readonly token?: unknown } | undefined;
}

/**
 * The key of a lock's row: its name in visible ASCII, so that every collation, character set and driver keeps two names apart and
 * finds one name again. `%`, spaces and everything beyond ASCII are percent-encoded: `seat 12` is `seat%2012`. A permit has a row for
 * its slot, `pool 3`. At most 1,543 characters, which fit in an index of each database.
 *
 * Rows outlive programs: another form would let old holders write.
 */
function rowName(name: string, slot: number | undefined): string {
  const canonical = canonicalName(name);
  const problem = nameProblem(canonical);
  if (problem !== undefined) throw invalid(problem);
  const visible = canonical.replace(/[^!-$&-~]+/gu, (part) => encodeURIComponent(part));
  return slot === undefined ? visible : `${visible} ${slot}`;
}
