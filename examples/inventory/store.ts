// The resource that the lock protects: SQLite in a file, or PostgreSQL, shared by all processes.

import { DatabaseSync } from 'node:sqlite';
import { type FencedLock, type FencedLockSet, type SqlDialect, type SqlFence, sqlFence } from '@lockd/client/fencing';
import pg from 'pg';

type Value = string | number;
type Query = <Row>(sql: string, values?: Value[]) => Promise<Row[]>;
/** A lock with one name for each seat. */
type Seats = (FencedLock | FencedLockSet) & { readonly names: readonly string[] };

/** Connects to the store. `place` is the path of a SQLite file, or a URL that begins with `postgres`. */
export async function openStore(place: string): Promise<Store> {
  if (place.startsWith('postgres')) {
    const client = new pg.Client({ connectionString: place });
    // Without a listener, pg ends the process when the server closes the connection. The next query fails in any case.
    client.on('error', () => {});
    await client.connect();
    const query: Query = async (sql, values) => (await client.query(sql, values)).rows;
    // A process that freezes in the middle of a transaction must not block the others forever.
    const begin = ['BEGIN', "SET LOCAL idle_in_transaction_session_timeout = '5s'"];
    return new Store('postgresql', query, () => client.end(), begin);
  }
  const db = new DatabaseSync(place, { timeout: 10_000 });
  // SQLite writes the numbered parameter $1 as ?1.
  const query: Query = async <Row>(sql: string, values: Value[] = []) =>
    db.prepare(sql.replaceAll('$', '?')).all(...values) as Row[];
  return new Store('sqlite', query, async () => db.close());
}

export class Store {
  readonly close: () => Promise<void>;
  readonly #fence: SqlFence;
  readonly #query: Query;
  readonly #begin: readonly string[];

  constructor(dialect: SqlDialect, query: Query, close: () => Promise<void>, begin = ['BEGIN']) {
    this.#begin = begin;
    this.#fence = sqlFence(dialect);
    this.#query = query;
    this.close = close;
  }

  /** Empties all tables, and stocks `stock` units of `item`. */
  async reset(item: string, stock: number): Promise<void> {
    await this.#query(this.#fence.createTable);
    await this.#query('CREATE TABLE IF NOT EXISTS items (item TEXT PRIMARY KEY, stock INTEGER NOT NULL)');
    await this.#query('CREATE TABLE IF NOT EXISTS sales (number INTEGER, buyer TEXT NOT NULL, token BIGINT NOT NULL)');
    await this.#query('CREATE TABLE IF NOT EXISTS charges (number TEXT PRIMARY KEY, requests INTEGER NOT NULL)');
    await this.#query(
      'CREATE TABLE IF NOT EXISTS seats (seat TEXT PRIMARY KEY, payment TEXT NOT NULL, state TEXT NOT NULL)',
    );
    // Also delete the stored fencing tokens, because each run of the example has a new cluster with its own tokens.
    for (const table of ['items', 'sales', 'charges', 'seats', 'lockd_fences'])
      await this.#query(`DELETE FROM ${table}`);
    await this.#query('INSERT INTO items VALUES ($1, $2)', [item, stock]);
  }

  /**
   * Returns the current stock. With a lock, it also stores the fencing token, so that earlier holders can no longer
   * write.
   */
  stock(item: string, lock?: FencedLock): Promise<number> {
    return this.#transaction(lock, async () => {
      const [row] = await this.#query<{ stock: number }>('SELECT stock FROM items WHERE item = $1', [item]);
      return row?.stock ?? 0;
    });
  }

  /** Writes the new stock and the sale, or throws a `StaleToken` if somebody else has had the lock since. */
  sell(item: string, newStock: number, buyer: string, lock?: FencedLock): Promise<void> {
    return this.#transaction(lock, async () => {
      await this.#query('UPDATE items SET stock = $1 WHERE item = $2', [newStock, item]);
      const sale = 'INSERT INTO sales SELECT count(*), CAST($1 AS TEXT), CAST($2 AS BIGINT) FROM sales';
      await this.#query(sale, [buyer, lock?.token ?? 0]);
    });
  }

  /** Returns the payment for each of the lock's seats that is reserved or sold. */
  paymentsFor(lock: Seats): Promise<string[]> {
    return this.#transaction(lock, async () => {
      const rows = await this.#query<{ seat: string; payment: string }>('SELECT seat, payment FROM seats');
      return rows.filter(({ seat }) => lock.names.includes(seat)).map(({ payment }) => payment);
    });
  }

  /** Fails on the primary key if another payment has one of the seats. */
  reserveSeats(lock: Seats, payment: string): Promise<void> {
    return this.#transaction(lock, async () => {
      if ((await this.#query('SELECT seat FROM seats WHERE payment = $1', [payment])).length > 0) return;
      for (const seat of lock.names)
        await this.#query("INSERT INTO seats VALUES ($1, $2, 'reserved')", [seat, payment]);
    });
  }

  sellSeats(lock: Seats, payment: string): Promise<unknown> {
    return this.#transaction(lock, () => this.#query("UPDATE seats SET state = 'sold' WHERE payment = $1", [payment]));
  }

  /** Returns the buyer and fencing token of each sale, in order. */
  async sales(): Promise<{ buyer: string; token: number }[]> {
    const rows = await this.#query<{ buyer: string; token: Value }>('SELECT buyer, token FROM sales ORDER BY number');
    return rows.map(({ buyer, token }) => ({ buyer, token: Number(token) }));
  }

  /**
   * Simulates the bank, whose charges a database rollback cannot undo. It charges a card only once per order, however
   * often it is called: payment providers call this an idempotency key.
   */
  async charge(order: string): Promise<void> {
    const request =
      'INSERT INTO charges VALUES ($1, 1) ON CONFLICT (number) DO UPDATE SET requests = charges.requests + 1';
    await this.#query(request, [order]);
  }

  async refund(order: string): Promise<void> {
    await this.#query('DELETE FROM charges WHERE number = $1', [order]);
  }

  /** Numbers of the orders that are paid, and how often the bank was asked to charge each. */
  charges(): Promise<{ number: string; requests: number }[]> {
    return this.#query('SELECT number, requests FROM charges');
  }

  async #transaction<Result>(lock: FencedLock | Seats | undefined, body: () => Promise<Result>): Promise<Result> {
    try {
      // One statement in each text, because a router classifies a text by its first statement.
      for (const sql of this.#begin) await this.#query(sql);
      if (lock !== undefined) await this.#fence.guard(lock, this.#query);
      const result = await body();
      await this.#query('COMMIT');
      return result;
    } catch (error) {
      // ROLLBACK fails if the server has closed the connection. That must not hide the first error.
      await this.#query('ROLLBACK').catch(() => {});
      throw error;
    }
  }
}
