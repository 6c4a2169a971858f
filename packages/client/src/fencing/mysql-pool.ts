import { isRetryable } from './errors.ts';
import { type Borrowed, endedEarlyError, ignore, otherPoolError, rolledBackError } from './transaction.ts';

interface Pool {
  readonly promise?: unknown;
  getConnection?(): Promise<PoolConnection>;
}

interface PoolConnection {
  query(sql: string | object, values?: string[]): Promise<unknown>;
  on(event: 'error', listener: () => void): unknown;
  off(event: 'error', listener: () => void): unknown;
  release(): void;
  destroy(): void;
}

const NEEDS_POOL = "of sqlFence('mysql') needs a pool of mysql2/promise, or pool.promise() of mysql2";
/** The methods of a connection or a prepared statement that send the application's SQL. */
const SENDERS: ReadonlySet<PropertyKey> = new Set(['query', 'execute', 'prepare']);
const ENDERS: ReadonlySet<PropertyKey> = new Set(['beginTransaction', 'commit', 'rollback', 'reset', 'changeUser']);
/** The protocol's flag SERVER_STATUS_IN_TRANS. */
const IN_TRANSACTION = 1;
/** Identifies the guard's transaction. The flag cannot, because BEGIN and ROLLBACK AND CHAIN start another at once. */
const SAVEPOINT = 'SAVEPOINT lockd_fence';
const NO_SUCH_SAVEPOINT = 1305;

export async function borrowFromMysql(given: unknown, lockName: string): Promise<Borrowed> {
  const pool = given as Pool | undefined;
  // A pool that expects a callback would crash the process without one.
  if (typeof pool?.getConnection !== 'function' || pool.getConnection.length > 0 || pool.promise !== undefined)
    throw otherPoolError(NEEDS_POOL);
  const connection = await pool.getConnection();
  if (typeof connection?.query !== 'function' || typeof connection.off !== 'function') {
    connection?.release?.();
    throw otherPoolError(NEEDS_POOL);
  }
  return new MysqlTransaction(connection, lockName);
}

/**
 * After a deadlock, MySQL leaves the transaction: it commits each further statement at once, without the fence, and
 * accepts the COMMIT. So the application's statements are sent one at a time, and only while the transaction is open.
 */
class MysqlTransaction implements Borrowed {
  readonly connection: PoolConnection;
  readonly #own: PoolConnection;
  readonly #lockName: string;
  #previous: Promise<unknown> = Promise.resolve();
  /** Set when the transaction has ended. Creates the error of each further statement. */
  #refusal: (() => Error) | undefined;
  /** Whether the application has the callback connection, whose statements do not pass through this class. */
  #isBypassed = false;
  /** A statement that returns only rows cannot have started another transaction. */
  #hasOnlyRows = true;

  constructor(connection: PoolConnection, lockName: string) {
    this.#own = connection;
    this.#lockName = lockName;
    this.connection = this.#watched(connection);
    connection.on('error', ignore);
  }

  /** The guard needs its rows as plain objects, whatever the pool's settings are. */
  readonly query: Borrowed['query'] = (sql, values) =>
    this.#own.query({ sql, rowsAsArray: false, nestTables: false }, values);

  async begin(): Promise<void> {
    // The package mariadb has a pool of the same shape, but other results.
    if (!Array.isArray(await this.#own.query('BEGIN'))) throw otherPoolError(NEEDS_POOL);
    await this.#own.query(SAVEPOINT);
  }

  commit(): Promise<void> {
    return this.#whileOpen(async () => {
      this.#end();
      if (this.#isBypassed || !this.#hasOnlyRows) await this.#checkSavepoint();
      await this.#own.query('COMMIT');
    });
  }

  async rollBack(): Promise<void> {
    this.#end();
    await this.#previous;
    await this.#own.query('ROLLBACK');
  }

  release(isBroken: boolean): void {
    if (isBroken) return this.#own.destroy();
    this.#own.off('error', ignore);
    this.#own.release();
  }

  #watched<Target extends object>(target: Target): Target {
    const get = (_: Target, key: PropertyKey): unknown => {
      if (key === 'release' || key === 'end') return ignore;
      if (ENDERS.has(key)) return () => this.#whileOpen(() => this.#refuseToEnd());
      const member: unknown = Reflect.get(target, key);
      this.#isBypassed ||= key === 'connection';
      if (typeof member !== 'function' || !SENDERS.has(key)) return member;
      return async (...given: unknown[]) => {
        const args = given.map(shallowCopy);
        const result = await this.#whileOpen(() => this.#send(() => Reflect.apply(member, target, args)));
        return key === 'prepare' ? this.#watched(result as object) : result;
      };
    };
    return new Proxy(target, { get });
  }

  /** Calls `action` after the earlier statements, unless the transaction has ended by then. */
  #whileOpen<Value>(action: () => Promise<Value>): Promise<Value> {
    const result = this.#previous.then(async () => {
      if (this.#isBypassed && this.#refusal === undefined) await this.#askServer();
      if (this.#refusal !== undefined) throw this.#refusal();
      return await action();
    });
    this.#previous = result.catch(ignore);
    return result;
  }

  async #send(statement: () => unknown): Promise<unknown> {
    try {
      const result = await statement();
      // The result of `prepare` is no array.
      const headers = Array.isArray(result) ? headersOf(result) : [];
      this.#hasOnlyRows &&= headers.length === 0;
      if (headers.some(reportsEnd)) this.#end();
      return result;
    } catch (error) {
      this.#hasOnlyRows = false;
      // Which errors end a transaction depends on the server and its settings. A duplicate key does not.
      await this.#askServer(error);
      throw error;
    }
  }

  #refuseToEnd(): never {
    this.#end();
    throw endedEarlyError(this.#lockName);
  }

  async #checkSavepoint(): Promise<void> {
    await this.#own.query(`RELEASE ${SAVEPOINT}`).catch((error: Error & { readonly errno?: unknown }) => {
      throw error.errno === NO_SUCH_SAVEPOINT ? endedEarlyError(this.#lockName) : error;
    });
  }

  async #askServer(cause?: unknown): Promise<void> {
    try {
      if (headersOf((await this.#own.query('DO 0')) as unknown[]).some(reportsEnd)) this.#end(cause);
    } catch (error) {
      this.#refusal ??= () => (cause ?? error) as Error;
    }
  }

  #end(cause?: unknown): void {
    this.#refusal ??= () => (isRetryable(cause) ? rolledBackError : endedEarlyError)(this.#lockName, cause);
  }
}

/** A result without fields has the server's status. A procedure, or a text with several statements, has many results. */
function headersOf([result, fields]: readonly unknown[]): readonly unknown[] {
  return Array.isArray(fields)
    ? fields.flatMap((own, index) => (own === undefined ? [(result as unknown[])[index]] : []))
    : [result].flat();
}

function reportsEnd(header: unknown): boolean {
  return ((header as { readonly serverStatus: number }).serverStatus & IN_TRANSACTION) === 0;
}

/** mysql2 reads the values of a query at once, so the caller may reuse their array or object. */
function shallowCopy(value: unknown): unknown {
  if (Array.isArray(value)) return [...(value as unknown[])];
  return value?.constructor === Object ? { ...value } : value;
}
