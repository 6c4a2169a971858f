import { type FencedLock, isRetryable, sqlFence } from '@lockd/client/fencing';
import { type Database, rowsOf, type Session } from './databases.ts';

/**
 * A fixture for fencing tests: a database with one ticket in stock, and two connections that stand for two processes.
 */
export class Shop {
  readonly database: Database;
  readonly one: Session;
  readonly two: Session;

  private constructor(database: Database, one: Session, two: Session) {
    this.database = database;
    this.one = one;
    this.two = two;
  }

  static async open(database: Database): Promise<Shop> {
    const shop = new Shop(database, await database.connect(), await database.connect());
    for (const table of ['shop', 'lockd_fences']) await shop.one.query(`DROP TABLE IF EXISTS ${table}`);
    await shop.one.query('CREATE TABLE shop (stock int)');
    await shop.one.query('INSERT INTO shop VALUES (1)');
    await shop.one.query(sqlFence(database.dialect).createTable);
    return shop;
  }

  async close(): Promise<void> {
    await this.one.close();
    await this.two.close();
  }

  async guard(session: Session, lock: FencedLock): Promise<void> {
    await sqlFence(this.database.dialect).guard(lock, session.query);
  }

  /** Runs the guard in a transaction of its own. */
  store(session: Session, lock: FencedLock): Promise<void> {
    return this.under(lock, session, this.database.dialect === 'sqlite' ? 'IMMEDIATE' : 'READ COMMITTED', () => {});
  }

  /**
   * Runs `body` in a guarded transaction, and repeats the transaction after retryable errors, as an application would.
   */
  async under<Value>(
    lock: FencedLock,
    session: Session,
    level: string,
    body: () => Value | Promise<Value>,
  ): Promise<Value> {
    for (let attempt = 1; ; attempt++) {
      try {
        await session.begin(level);
        await this.guard(session, lock);
        const value = await body();
        await session.query('COMMIT');
        return value;
      } catch (error) {
        await session.query('ROLLBACK');
        if (!isRetryable(error) || attempt === 20) throw error;
      }
    }
  }

  async stock(session: Session): Promise<number> {
    const [row] = await rowsOf(session.query('SELECT stock FROM shop'));
    return Number(row?.['stock']);
  }

  /** Sells the ticket if it is in stock, with a read and then a write, which is safe only under a lock. */
  sell(lock: FencedLock, session: Session, level: string): Promise<boolean> {
    return this.under(lock, session, level, async () => {
      const found = await this.stock(session);
      if (found > 0) await session.query(`UPDATE shop SET stock = ${found - 1}`);
      return found > 0;
    });
  }
}
