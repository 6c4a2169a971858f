// The resource that the lock protects: SQLite in a file, or PostgreSQL, shared by all processes.
//
// Why this build of SQLite: WebAssembly, so there is nothing to compile, download or set up.

import { sqlFence } from '@lockd/client/fencing';
import sqlite from 'node-sqlite3-wasm';
import pg from 'pg';

/** Connects to the store. `place` is the path of a SQLite file, or a URL that begins with `postgres`. */
export async function openStore(place) {
  if (place.startsWith('postgres')) {
    const client = new pg.Client({ connectionString: place });
    // Without a listener, pg ends the process when the server closes the connection. The next query fails in any case.
    client.on('error', () => {});
    await client.connect();
    const query = async (sql, values) => (await client.query(sql, values)).rows;
    // A process that freezes in the middle of a transaction must not block the others forever.
    const begin = ['BEGIN', "SET LOCAL idle_in_transaction_session_timeout = '5s'"];
    return new Store('postgresql', query, () => client.end(), begin);
  }
  const db = new sqlite.Database(place);
  db.exec('PRAGMA busy_timeout = 10000');
  return new Store(
    'sqlite',
    async (sql, values) => db.all(sql, values),
    async () => db.close(),
  );
}

class Store {
  #fence;
  #query;
  #begin;

  constructor(dialect, query, close, begin = ['BEGIN']) {
    this.#begin = begin;
    this.#fence = sqlFence(dialect);
    this.#query = query;
    this.close = close;
  }

  /** Empties all tables, and stocks `stock` units of `item`. */
  async reset(item, stock) {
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
  stock(item, lock) {
    return this.#transaction(lock, async () => {
      const [row] = await this.#query('SELECT stock FROM items WHERE item = $1', [item]);
      return row.stock;
    });
  }

  /** Writes the new stock and the sale, or throws a `StaleToken` if somebody else has had the lock since. */
  sell(item, newStock, buyer, lock) {
    return this.#transaction(lock, async () => {
      await this.#query('UPDATE items SET stock = $1 WHERE item = $2', [newStock, item]);
      const sale = 'INSERT INTO sales SELECT count(*), CAST($1 AS TEXT), CAST($2 AS BIGINT) FROM sales';
      await this.#query(sale, [buyer, lock?.token ?? 0]);
    });
  }

  /** Returns the payment for each of the lock's seats that is reserved or sold. */
  paymentsFor(lock) {
    return this.#transaction(lock, async () => {
      const rows = await this.#query('SELECT seat, payment FROM seats');
      return rows.filter(({ seat }) => lock.names.includes(seat)).map(({ payment }) => payment);
    });
  }

  /** Fails on the primary key if another payment has one of the seats. */
  reserveSeats(lock, payment) {
    return this.#transaction(lock, async () => {
      if ((await this.#query('SELECT seat FROM seats WHERE payment = $1', [payment])).length > 0) return;
      for (const seat of lock.names)
        await this.#query("INSERT INTO seats VALUES ($1, $2, 'reserved')", [seat, payment]);
    });
  }

  sellSeats(lock, payment) {
    return this.#transaction(lock, () => this.#query("UPDATE seats SET state = 'sold' WHERE payment = $1", [payment]));
  }

  /** Returns the buyer and fencing token of each sale, in order. */
  async sales() {
    const rows = await this.#query('SELECT buyer, token FROM sales ORDER BY number');
    return rows.map(({ buyer, token }) => ({ buyer, token: Number(token) }));
  }

  /**
   * Simulates the bank, whose charges a database rollback cannot undo. It charges a card only once per order, however
   * often it is called: payment providers call this an idempotency key.
   */
  async charge(order) {
    const request =
      'INSERT INTO charges VALUES ($1, 1) ON CONFLICT (number) DO UPDATE SET requests = charges.requests + 1';
    await this.#query(request, [order]);
  }

  async refund(order) {
    await this.#query('DELETE FROM charges WHERE number = $1', [order]);
  }

  /** Numbers of the orders that are paid, and how often the bank was asked to charge each. */
  charges() {
    return this.#query('SELECT number, requests FROM charges');
  }

  async #transaction(lock, body) {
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
