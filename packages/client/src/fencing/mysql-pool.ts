import { isRetryable } from './errors.ts';
import { type Borrowed, endedEarlyError, otherPoolError, rolledBackError } from './transaction.ts';

interface Pool {
  readonly promise?: unknown;
  getConnection?(): Promise<PoolConnection>;
}

interface PoolConnection {
  query(sql: string, values?: string[]): Promise<unknown>;
  on(event: 'error', listener: () => void): unknown;
  off(event: 'error', listener: () => void): unknown;
  release(): void;
  destroy(): void;
}

const NEEDS_POOL = "of sqlFence('mysql') needs a pool of mysql2/promise, or pool.promise() of mysql2";
/** The methods of a connection or a prepared statement that can end a transaction. */
const SENDERS: ReadonlySet<PropertyKey> = new Set([
  'query',
  'execute',
  'prepare',
  'beginTransaction',
  'commit',
  'rollback',
  'reset',
  'changeUser',
]);
/** The protocol's flag SERVER_STATUS_IN_TRANS. */
const IN_TRANSACTION = 1;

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

  constructor(connection: PoolConnection, lockName: string) {
    this.#own = connection;
    this.#lockName = lockName;
    this.connection = this.#watched(connection);
    connection.on('error', ignore);
  }

  readonly query: Borrowed['query'] = (sql, values) => this.#own.query(sql, values);

  async begin(): Promise<void> {
    // The package mariadb has a pool of the same shape, but other results.
    if (!Array.isArray(await this.#own.query('BEGIN'))) throw otherPoolError(NEEDS_POOL);
  }

  commit(): Promise<void> {
    return this.#whileOpen(async () => {
      this.#end();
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
      if (!Array.isArray(result)) await this.#askServer();
      else if (reportsEnd(result)) this.#end();
      return result;
    } catch (error) {
      // Which errors end a transaction depends on the server and its settings. A duplicate key does not.
      await this.#askServer(error);
      throw error;
    }
  }

  async #askServer(cause?: unknown): Promise<void> {
    try {
      if (reportsEnd((await this.#own.query('DO 0')) as unknown[])) this.#end(cause);
    } catch (error) {
      this.#refusal ??= () => (cause ?? error) as Error;
    }
  }

  #end(cause?: unknown): void {
    this.#refusal ??= () => (isRetryable(cause) ? rolledBackError : endedEarlyError)(this.#lockName, cause);
  }
}

/** A result without fields has the server's status. A procedure, or a text with several statements, has many results. */
function reportsEnd([result, fields]: readonly unknown[]): boolean {
  const headers = Array.isArray(fields)
    ? fields.flatMap((own, index) => (own === undefined ? [(result as unknown[])[index]] : []))
    : [result].flat();
  return headers.some((header) => ((header as { readonly serverStatus: number }).serverStatus & IN_TRANSACTION) === 0);
}

/** mysql2 reads the values of a query at once, so the caller may reuse their array or object. */
function shallowCopy(value: unknown): unknown {
  if (Array.isArray(value)) return [...(value as unknown[])];
  return value?.constructor === Object ? { ...value } : value;
}

function ignore(): void {}
