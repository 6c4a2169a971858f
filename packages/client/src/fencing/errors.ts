import { LockdError } from '../errors/errors.ts';
import { printable } from '../protocol/index.ts';

/**
 * The database has seen a larger token for this lock: the lock was lost, and somebody else has had it since. Roll back, and do not
 * repeat the transaction with this token. To go on, acquire the lock again.
 */
export class StaleToken extends LockdError {
  readonly lockName: string;
  readonly token: number;
  /** The largest token that the database has seen for this name. */
  readonly highest: number;

  constructor(lockName: string, token: number, highest: number) {
    super(
      'LOCKD_STALE_TOKEN',
      `token ${token} of lock ${JSON.stringify(lockName)} is too old, the database has seen ${highest}: the lock was lost, so roll back; to go on, acquire it again`,
      { retryable: false, outcome: 'not-applied' },
    );
    this.name = 'StaleToken';
    this.lockName = lockName;
    this.token = token;
    this.highest = highest;
  }
}

/**
 * Another transaction was in the way of the guard: a deadlock, a serialization failure, or a wait that took too long. Roll back, and
 * repeat the whole transaction with the same lock. `cause` is the error of the database driver.
 */
export class FenceConflict extends Error {
  readonly lockName: string;
  readonly retryable = true;
  /**
   * `code` and `errno` are those of the driver's error, so that a program which repeats transactions by these codes
   * repeats this one, too.
   */
  readonly code: unknown;
  readonly errno: unknown;

  constructor(lockName: string, cause: unknown) {
    const { originalCode, code = originalCode, errno, message } = passingError(cause) ?? {};
    const reason = String(code ?? errno ?? message);
    super(
      printable(
        `another transaction was in the way at the fence of ${JSON.stringify(lockName)} (${reason}): roll back and repeat the whole transaction. If this goes on, a former holder may be frozen in an open transaction: limit how long transactions may be idle`,
      ),
      { cause },
    );
    this.name = 'FenceConflict';
    this.lockName = lockName;
    this.code = code;
    this.errno = errno;
  }
}

/** What databases say when the same transaction may well succeed the next time. */
const PASSING_CODES: ReadonlySet<unknown> = new Set([
  // PostgreSQL: serialization failure, deadlock, lock time-out, ended while idle in a transaction.
  ...['40001', '40P01', '55P03', '25P03'],
  // MySQL and MariaDB: record has changed since last read, lock time-out, deadlock, deadlock of XA, NOWAIT.
  ...['1020', '1205', '1213', '1614', '3572'],
  // Prisma's own name for serialization failures and deadlocks.
  'P2034',
]);

/** Where libraries keep the error of the driver beneath: Drizzle, Sequelize, TypeORM, Prisma (the last two). */
const INNER_ERRORS = ['cause', 'original', 'driverError', 'meta', 'driverAdapterError'] as const;
const INNER_ERRORS_MAX = 5;

/**
 * Whether the whole transaction that failed with `error` is worth repeating: the database ended it for a deadlock, a serialization
 * failure, a wait that took too long, or for being idle. Takes the errors of the usual drivers and libraries, from any statement or from COMMIT.
 * False for {@link StaleToken}.
 */
export function isRetryable(error: unknown): boolean {
  return passingError(error) !== undefined;
}

type Fields = Readonly<Record<string, unknown>>;

/** Returns `error`, or the error inside it that has the database's code, if the transaction is worth repeating. */
function passingError(error: unknown): Fields | undefined {
  return nestedErrors(error).find((fields) => {
    const codes = [fields['code'], fields['errno'], fields['originalCode']];
    return codes.some((code) => PASSING_CODES.has(String(code))) || isBusySqlite(fields) || isClosedPg(fields);
  });
}

/** Returns `error` and the errors that libraries have wrapped in it, outermost first. */
export function nestedErrors(error: unknown, depth: number = INNER_ERRORS_MAX): readonly Fields[] {
  if (typeof error !== 'object' || error === null) return [];
  const fields = error as Fields;
  return depth === 0 ? [fields] : [fields, ...INNER_ERRORS.flatMap((name) => nestedErrors(fields[name], depth - 1))];
}

/**
 * Whether pg refused to send a statement because the connection had failed before, as after the timeout for idle
 * transactions. pg reports the cause only as an event. The statement was not sent, so even a COMMIT has had no effect.
 */
function isClosedPg({ code, message }: Fields): boolean {
  return code === undefined && message === 'Client has encountered a connection error and is not queryable';
}

/** Whether the error is SQLITE_BUSY (5) or SQLITE_LOCKED (6), or one of their extended forms. */
function isBusySqlite({ code, errcode, message }: Fields): boolean {
  if (typeof code === 'string' && /^SQLITE_(BUSY|LOCKED)/.test(code)) return true;
  // node:sqlite has one `code` for everything, and the number in `errcode`; its low byte is the primary code.
  if (typeof errcode === 'number') return [5, 6].includes(errcode & 0xff);
  // SQLite in WebAssembly gives no code at all. SQLite does not translate its texts.
  return code === undefined && typeof message === 'string' && /^database (table )?is locked/.test(message);
}
