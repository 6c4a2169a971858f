/**
 * Runs generated functions in `fence.transaction` and in a plain transaction, and compares what they get. The comments
 * of `PgTransaction` and `MysqlTransaction` list the known differences.
 */
import { isRetryable, sqlFence } from '@lockd/client/fencing';
import * as fc from 'fast-check';
import type withCallbacks from 'mysql2';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Database, openDatabase, rowsOf, SERVERS, type Session } from './databases.ts';

/** `one` is an SQL expression. `fence.transaction` cannot tell an END after a comment from a commit. */
const TEXTS = {
  insert: (id: number, one: string) => `INSERT INTO sales VALUES (${id}, ${one})`,
  update: (id: number, one: string) => `UPDATE sales SET count = count + ${one} WHERE id = ${id}`,
  read: (_: number, one: string) => `SELECT id, count, ${one} AS one FROM sales ORDER BY id`,
  several: (id: number, one: string) => `SELECT ${one} AS one;\nINSERT INTO sales VALUES (${id}, 5)`,
  deadlock: (_: number, one: string) => `UPDATE seats SET taken = ${one} WHERE id = 1`,
  save: () => 'SAVEPOINT own',
  undo: () => 'ROLLBACK TO SAVEPOINT own',
};

class Amount {
  #value = 0;

  get value(): number {
    return this.#value;
  }

  set(value: number): void {
    this.#value = value;
  }

  toString(): string {
    return `${this.#value}.00`;
  }
}

/** The objects that a function passes to mysql2's `query` again and again, each time with other contents. */
class Reused {
  readonly day = new Date(0);
  readonly bytes = Buffer.alloc(1);
  readonly amount = new Amount();
  readonly rows: unknown[][] = [[]];
  readonly set = new Set<number>();
  readonly row = new (class Row {
    note: unknown;
  })();

  change(count: number): void {
    this.day.setTime(count * 86_400_000);
    this.bytes.fill(65 + (count % 26));
    this.amount.set(count);
    this.rows[0]?.splice(0, 1, count);
    this.set.add(count);
    this.row.note = count % 2 === 0 ? this.amount : this.day;
  }
}

const WRITES = {
  date: ({ day }: Reused) => ({ sql: 'INSERT INTO notes (note) VALUES (?)', values: [day] }),
  bytes: ({ bytes }: Reused) => ({ sql: 'INSERT INTO notes (note) VALUES (?)', values: [bytes] }),
  instance: ({ amount }: Reused) => ({ sql: 'INSERT INTO notes (note) VALUES (?)', values: [amount] }),
  rows: ({ rows }: Reused) => ({ sql: 'INSERT INTO notes (note) VALUES ?', values: [rows] }),
  set: ({ set }: Reused) => ({ sql: 'INSERT INTO notes (note) VALUES (concat(?))', values: [set] }),
  row: ({ row }: Reused) => ({ sql: 'INSERT INTO notes SET ?', values: row as never }),
  named: ({ amount }: Reused) => ({
    sql: 'INSERT INTO notes SET note = :value',
    values: amount as never,
    namedPlaceholders: true,
  }),
};

const statements = fc.record({
  /** In MySQL, this replaces the statement. Its values change right after the call. */
  write: fc.option(fc.constantFrom(...(Object.keys(WRITES) as (keyof typeof WRITES)[])), { freq: 2, nil: undefined }),
  kind: fc.constantFrom(...(Object.keys(TEXTS) as (keyof typeof TEXTS)[]), 'deadlock'),
  id: fc.nat(3),
  one: fc.constantFrom('1', 'CASE WHEN true THEN 1 /* one */ END'),
  isPrepared: fc.boolean(),
  hasCallback: fc.boolean(),
  /** The number of async functions between the statement and its step, as in a query builder. */
  layers: fc.constantFrom(0, 12),
});
const steps = fc.record({
  /** The branches overlap, and each awaits its own statements in turn. */
  branches: fc.array(fc.array(statements, { minLength: 1, maxLength: 2 }), { minLength: 1, maxLength: 4 }),
  join: fc.constantFrom('all', 'allSettled'),
  onError: fc.constantFrom('rethrow', 'return to a savepoint', 'ignore'),
});
const programs = fc.record({
  steps: fc.array(steps, { minLength: 1, maxLength: 3 }),
  isPipelined: fc.boolean(),
  /** Whether other work follows the function, so that the driver reads several responses at once. */
  isBusy: fc.boolean(),
});

type Statement = typeof statements extends fc.Arbitrary<infer Value> ? Value : never;
type Step = typeof steps extends fc.Arbitrary<infer Value> ? Value : never;
type Program = typeof programs extends fc.Arbitrary<infer Value> ? Value : never;
type Connection = pg.PoolClient | mysql.PoolConnection;
type DriverError = Error & { readonly code?: string };

function sendToPg(db: pg.PoolClient, text: string, form: Partial<Statement>): Promise<unknown> {
  const query = { text, ...(form.isPrepared && { queryMode: 'extended' }) };
  const sent = form.hasCallback
    ? new Promise<pg.QueryResult>((resolve, reject) =>
        db.query(query, (error, result) => (error ? reject(error) : resolve(result))),
      )
    : db.query(query);
  return sent.then((result) => [result].flat().map(({ command, rowCount, rows }) => ({ command, rowCount, rows })));
}

function sendToMysql(db: mysql.PoolConnection, query: mysql.QueryOptions, form: Partial<Statement>): Promise<unknown> {
  // The driver's `execute` reads its values late.
  const isPrepared = form.isPrepared && query.values === undefined;
  const sent = form.hasCallback
    ? new Promise((resolve, reject) =>
        (db.connection as unknown as withCallbacks.Connection).query(query, (error, result) =>
          error ? reject(error) : resolve(result),
        ),
      )
    : (isPrepared ? db.execute(query) : db.query(query)).then(([result]) => result);
  return sent.then((result) => JSON.stringify(result));
}

async function through(layers: number, sent: Promise<unknown>): Promise<unknown> {
  return await (layers === 0 ? sent : through(layers - 1, sent));
}

describe.each(SERVERS)('in %s', { tags: 'thorough' }, (name) => {
  const isPg = name === 'PostgreSQL';
  const fence = sqlFence(isPg ? 'postgresql' : 'mysql');
  let database: Database;
  let admin: Session;
  /** Holds seat 1 and waits for seat 0, which the function holds. */
  let rival: Session;
  let pools: (pg.Pool | mysql.Pool)[];
  /** Whether a deadlock that `fence.transaction` can see has ended MySQL's transaction, also after the function. */
  let hasDeadlocked = false;

  beforeAll(async () => {
    database = await openDatabase(name);
    [admin, rival] = [await database.connect(), await database.connect()];
    await admin.query(fence.createTable);
    await admin.query('CREATE TABLE sales (id int PRIMARY KEY, count int)');
    await admin.query('CREATE TABLE notes (note text)');
    await admin.query('CREATE TABLE seats (id int PRIMARY KEY, taken int)');
    await admin.query(`INSERT INTO seats VALUES ${Array.from({ length: 100 }, (_, id) => `(${id}, 0)`).join()}`);
    // The function loses each deadlock: in PostgreSQL it checks first, and in MySQL it has changed fewer rows.
    if (isPg) await rival.query("SET deadlock_timeout = '1h'");
    const host = database.place;
    pools = [false, true].map((pipeline) =>
      isPg
        ? new pg.Pool({ host, user: 'postgres', options: '-c deadlock_timeout=1', pipeline })
        : mysql.createPool({ socketPath: host, user: 'root', database: 'test', multipleStatements: true }),
    );
  });
  afterAll(async () => {
    await Promise.all([...pools.map((pool) => pool.end()), admin.close(), rival.close()]);
    await database.stop();
  });

  /** Resolves when the rival waits. `ended` settles after the function's transaction. */
  async function startRival(): Promise<{ ended: Promise<unknown> }> {
    await rival.query('BEGIN');
    await rival.query('UPDATE seats SET taken = taken + 1 WHERE id > 0');
    const blocked = rival.query('UPDATE seats SET taken = 2 WHERE id = 0') as Promise<unknown>;
    const ended = blocked.then(() => rival.query('ROLLBACK'));
    // PostgreSQL checks for a deadlock only once in each wait.
    const waiters = () => rowsOf(admin.query('SELECT 1 FROM pg_locks WHERE NOT granted'));
    if (isPg) await expect.poll(waiters, { interval: 1 }).toHaveLength(1);
    return { ended };
  }

  /** The function of `program`. It adds each statement's outcome to `trace`, and whatever it has started to `started`. */
  function functionOf(program: Program, trace: unknown[], started: Promise<unknown>[]) {
    const all = program.steps.flatMap(({ branches }) => branches.flat());
    const mayDeadlock = all.some(({ kind }) => kind === 'deadlock');
    const hasCallback = all[0]?.hasCallback === true;
    const uniform = isPg
      ? // A pipeline's responses may arrive in one read. The bare driver then has an order only among equal forms.
        program.isPipelined && { hasCallback, layers: 0 }
      : // Callbacks need `db.connection`, whose statements lockd cannot order.
        { hasCallback };
    /** MySQL has left the transaction after a deadlock, so the manual permits nothing more. */
    let deadlock: Error | undefined;
    let hasEnded = false;
    const noted: Promise<unknown>[] = [];
    const reused = new Reused();

    function send(db: Connection, text: string, given: Partial<Statement> = {}): Promise<unknown> {
      const form = { ...given, ...uniform } as Partial<Statement>;
      const position = noted.length;
      const note = (outcome: unknown): unknown =>
        (isPg || (deadlock === undefined && !hasEnded)) && trace.push({ position, text, outcome });
      const sent = isPg
        ? sendToPg(db as pg.PoolClient, text, form)
        : sendToMysql(db as mysql.PoolConnection, form.write ? WRITES[form.write](reused) : { sql: text }, form);
      reused.change(position + 1);
      noted.push(
        sent.then(note, (error: DriverError) => {
          note({ code: error.code, message: error.message });
          if (error.code === 'ER_LOCK_DEADLOCK') deadlock = error;
          hasDeadlocked ||= deadlock !== undefined && !hasCallback;
        }),
      );
      return through(form.layers ?? 0, sent);
    }

    async function runStep(db: Connection, { branches, join }: Step): Promise<void> {
      const running = branches.map(async (branch) => {
        // After a failed Promise.all, a second statement would not be awaited.
        for (const each of join === 'all' ? branch.slice(0, 1) : branch)
          if (deadlock === undefined) await send(db, TEXTS[each.kind](each.id, each.one), each);
      });
      if (join === 'allSettled') await Promise.allSettled(running);
      await Promise.all(running);
    }

    return async (db: Connection): Promise<string> => {
      try {
        await send(db, 'UPDATE seats SET taken = 1 - taken WHERE id = 0');
        if (mayDeadlock) started.push((await startRival()).ended);
        for (const step of program.steps) {
          if (step.onError === 'return to a savepoint') await send(db, 'SAVEPOINT step');
          await runStep(db, step).catch(async (error) => {
            if (step.onError === 'rethrow') throw deadlock ?? error;
            // One of the statements that are still running may end in a deadlock.
            if (!isPg) await Promise.all(noted);
            if (deadlock !== undefined) throw deadlock;
            if (step.onError === 'return to a savepoint') await send(db, 'ROLLBACK TO SAVEPOINT step');
          });
          if (deadlock !== undefined) throw deadlock;
        }
        return 'done';
      } finally {
        hasEnded = true;
        if (isPg) started.push(...noted);
        if (program.isBusy) setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5));
      }
    };
  }

  async function plainly(pool: pg.Pool | mysql.Pool, fn: (db: Connection) => Promise<string>): Promise<string> {
    const connection = await (isPg ? (pool as pg.Pool).connect() : (pool as mysql.Pool).getConnection());
    const db = connection as pg.PoolClient;
    try {
      // Otherwise MySQL would commit the statements that are queued behind a deadlock.
      if (!isPg) await db.query('SET autocommit = 0');
      await db.query('BEGIN');
      const value = await fn(connection);
      return (await db.query('COMMIT')).command === 'ROLLBACK' ? 'aborted' : value;
    } catch (error) {
      await db.query('ROLLBACK');
      throw error;
    } finally {
      if (!isPg) await db.query('SET autocommit = 1');
      db.release();
    }
  }

  function fenced(pool: pg.Pool | mysql.Pool, fn: (db: Connection) => Promise<string>): Promise<string> {
    let hasReturned = false;
    return fence
      .transaction<Connection, string>(pool, { name: 'seat', token: 7 }, async (db) => {
        const value = await fn(db);
        hasReturned = true;
        return value;
      })
      .catch((error: DriverError) => {
        if (isPg && hasReturned && error.code === 'LOCKD_INVALID') return 'aborted';
        throw error;
      });
  }

  async function observe(program: Program, transaction: typeof fenced) {
    await admin.query('DELETE FROM sales');
    await admin.query('DELETE FROM notes');
    await admin.query('INSERT INTO sales VALUES (0, 0)');
    await admin.query('UPDATE seats SET taken = 0 WHERE id = 0');
    hasDeadlocked = false;
    const trace: unknown[] = [];
    const started: Promise<unknown>[] = [];
    const pool = pools[Number(program.isPipelined)] as pg.Pool | mysql.Pool;
    const outcome = await transaction(pool, functionOf(program, trace, started)).then(
      (value) => ({ value }),
      (error: DriverError) => ({ code: error.code, isRetryable: isRetryable(error) }),
    );
    await Promise.all(started);
    const notes = await rowsOf(admin.query('SELECT note FROM notes ORDER BY note'));
    return { outcome, trace, notes, rows: await rowsOf(admin.query('SELECT * FROM sales ORDER BY id')) };
  }

  test('a permitted function gets from fence.transaction what it gets from the driver', async () => {
    const endings: unknown[] = [];
    await fc.assert(
      fc.property(programs, async (program) => {
        const expected = await observe(program, plainly);
        const actual = await observe(program, fenced);
        // A conflict that keeps the fencing token from being stored replaces the function's error.
        const outcome = hasDeadlocked ? { code: 'ER_LOCK_DEADLOCK', isRetryable: true } : expected.outcome;
        expect(actual).toEqual({ ...expected, outcome });
        endings.push(expected.outcome);
      }),
      { numRuns: Number(process.env['FC_RUNS'] ?? 300) },
    );
    const [deadlock, duplicate] = isPg ? ['40P01', '23505'] : ['ER_LOCK_DEADLOCK', 'ER_DUP_ENTRY'];
    expect(endings).toEqual(
      expect.arrayContaining([
        { value: 'done' },
        { code: duplicate, isRetryable: false },
        { code: deadlock, isRetryable: true },
      ]),
    );
  });
});
