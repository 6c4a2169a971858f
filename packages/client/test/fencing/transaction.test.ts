import { EventEmitter, once } from 'node:events';
import { isRetryable, type SqlDialect, StaleToken, sqlFence } from '@lockd/client/fencing';
import { isCommit, startRelay } from '@lockd/example-databases/relay';
import withCallbacks from 'mysql2';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest';
import { type Database, openDatabase, rowsOf, SERVERS, type Session } from './databases.ts';
import { recordWarnings } from './warnings.ts';

interface Connection {
  query(sql: string): Promise<unknown>;
  release(): void;
}

const lock = { name: 'seat', token: 7 };
const ignore = (): void => {};
const add = (id: number): string => `INSERT INTO sales VALUES (${id})`;
const take = (id: number): string => `UPDATE seats SET taken = taken + 1 WHERE id = ${id}`;

test.each<[SqlDialect, string, () => unknown]>([
  ['postgresql', 'a pg.Client', () => new pg.Client()],
  ['postgresql', 'a pool of mysql2', () => mysql.createPool({ socketPath: '/absent' })],
  ['postgresql', 'undefined', ignore],
  ['mysql', 'a pg.Pool', () => new pg.Pool()],
  ['mysql', 'a callback pool of mysql2', () => withCallbacks.createPool({ socketPath: '/absent' })],
  ['mysql', 'another callback pool', () => ({ getConnection: (done: () => void) => done() })],
  ['mysql', 'a pool of other connections', () => ({ getConnection: async () => ({}) })],
  ['sqlite', 'any pool', () => new pg.Pool()],
])('for %s, %s gets an error that names guard', async (dialect, _, create) => {
  await expect(sqlFence(dialect).transaction(create() as never, lock, ignore)).rejects.toMatchObject({
    code: 'LOCKD_INVALID',
    message: expect.stringContaining('`guard`'),
  });
});

describe('the checkout from a pool of pg', () => {
  const lost = new Error('connection lost');
  /** Answers BEGIN and the guard, and fails every other statement. */
  const createClient = () =>
    Object.assign(new EventEmitter(), {
      release: ignore,
      query: async (sql: string) =>
        /^(BEGIN|WITH)/.test(sql) ? { rows: [{ token: '7', txid: '1' }] } : Promise.reject(lost),
    });
  const run = (pool: object) => sqlFence('postgresql').transaction(pool as never, lock, ignore);

  test('an error right after it causes a rejection, and many checkouts leave one listener', async () => {
    function Client(): object {
      const client = createClient();
      const connect = (done: () => void) =>
        setImmediate(() => {
          done();
          client.emit('error', new Error('terminating connection'));
        });
      return Object.assign(client, { connect, end: (done: () => void) => done() });
    }
    const warnings = recordWarnings();
    const pool = new pg.Pool({ Client: Client as never });
    await Promise.all(Array.from({ length: 30 }, () => expect(run(new Proxy(pool, {}))).rejects.toBe(lost)));
    expect([warnings, pool.listenerCount('acquire')]).toEqual([[], 1]);
    // An application that listens for notifications must still learn that its connection is lost.
    expect((await pool.connect()).listenerCount('error')).toBe(0);
  });

  test.each<[string, () => Promise<unknown>]>([
    ['resolves', async () => createClient()],
    ['rejects', () => Promise.reject(lost)],
  ])('it calls the promise form of a wrapper that has no events, and %s', async (_, implementation) => {
    const connect = vi.fn<typeof implementation>(implementation);
    await expect(run({ totalCount: 0, connect })).rejects.toBe(lost);
    expect(connect.mock.calls).toEqual([[]]);
  });
});

describe.each(SERVERS)('fence.transaction() in %s', { tags: 'thorough' }, (name) => {
  const isPg = name === 'PostgreSQL';
  const fence = sqlFence(isPg ? 'postgresql' : 'mysql');
  let database: Database;
  let other: Session;
  /** Has one connection, so that a leak blocks the next transaction. */
  let pool: pg.Pool | mysql.Pool;
  const poolAt = (place: string): typeof pool =>
    isPg
      ? new pg.Pool({ host: place, user: 'postgres', database: 'postgres', max: 1 }).on('error', ignore)
      : mysql.createPool({
          socketPath: place,
          user: 'root',
          database: 'test',
          connectionLimit: 1,
          multipleStatements: true,
        });

  beforeAll(async () => {
    database = await openDatabase(name);
    other = await database.connect();
    pool = poolAt(database.place);
    await other.query(fence.createTable);
    await other.query('CREATE TABLE sales (id int PRIMARY KEY)');
    await other.query('CREATE TABLE seats (id int PRIMARY KEY, taken int)');
    await other.query(`INSERT INTO seats VALUES ${Array.from({ length: 50 }, (_, id) => `(${id}, 0)`).join()}`);
  });
  beforeEach(async () => void (await other.query('DELETE FROM sales')));
  afterAll(async () => {
    await Promise.all([pool.end(), other.close()]);
    await database.stop();
  });

  const run = (fn: (db: Connection) => unknown, token = lock.token) =>
    fence.transaction<Connection, unknown>(pool, { ...lock, token }, fn);
  /** Also shows that the pool is still usable, and commits whatever was left open in it. */
  const sales = async (): Promise<unknown[]> => {
    await run(ignore);
    return (await rowsOf(other.query('SELECT id FROM sales ORDER BY id'))).map(({ id }) => id);
  };

  test('it commits, and does not call the function of a former holder', async () => {
    expect(await run((db) => db.query(add(1)).then(() => 'sold'))).toBe('sold');
    await expect(run(() => expect.unreachable(), 6)).rejects.toBeInstanceOf(StaleToken);
    expect(await sales()).toEqual([1]);
  });

  test('it rolls back, and rethrows the error of the function', async () => {
    const error = new Error('declined');
    await expect(run((db) => db.query(add(1)).then(() => Promise.reject(error)))).rejects.toBe(error);
    expect(await sales()).toEqual([]);
  });

  const sending =
    (...statements: string[]) =>
    async (db: Connection) => {
      for (const sql of statements) await db.query(sql).catch(ignore);
    };

  test.each<[string, (db: Connection) => unknown]>([
    ['a read', sending('SELECT 1')],
    ['a failed statement', sending(add(1))],
    ['a savepoint of its own', sending('SAVEPOINT a', add(2))],
    ['a statement that still runs', (db) => void db.query(add(2)).catch(ignore)],
    [
      'statements that are queued behind a return to a savepoint',
      (db) => ['SAVEPOINT a', 'ROLLBACK TO a', add(2)].map((sql) => db.query(sql).catch(ignore)),
    ],
    ['a ROLLBACK', sending('ROLLBACK')],
    ['a new transaction', sending('ROLLBACK AND CHAIN', add(2))],
    ['a lost connection', sending(isPg ? 'SELECT pg_terminate_backend(pg_backend_pid())' : 'KILL connection_id()')],
    ['the use of the underlying connection', (db) => (db as mysql.PoolConnection).connection],
  ])('if the function throws after %s, its token stays stored, and its writes do not', async (after, use) => {
    const error = new Error('not found');
    const result = fence.transaction<Connection, unknown>(pool, { name: after, token: 2 }, async (db) => {
      await db.query(add(1));
      await use(db);
      throw error;
    });
    await expect(result).rejects.toBe(error);
    const former = fence.transaction<Connection, unknown>(pool, { name: after, token: 1 }, ignore);
    await expect(former).rejects.toBeInstanceOf(StaleToken);
    expect(await sales()).toEqual([]);
  });

  test('a former holder that waits for the fence row is rejected when the function throws', async () => {
    const own = { name: 'order', token: 2 };
    let former: Promise<unknown> | undefined;
    await other.begin('READ COMMITTED');
    const result = fence.transaction<Connection, unknown>(pool, own, async (db) => {
      former = fence.guard({ ...own, token: 1 }, other.query)?.catch((error: unknown) => error);
      const waiters = isPg
        ? 'SELECT 1 FROM pg_locks WHERE NOT granted'
        : "SELECT 1 FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'";
      // MySQL refreshes this table only if it has not been read for 100 ms.
      await expect.poll(() => rowsOf(db.query(waiters)), { interval: 150 }).toHaveLength(1);
      throw new Error('not found');
    });
    await expect(result).rejects.toThrow('not found');
    const outcome = await former;
    await other.query('ROLLBACK');
    expect(outcome).toBeInstanceOf(StaleToken);
  });

  test('a connection that is cut in place of any response after a throw commits none of the work', async () => {
    const { relay, own, relayed } = await openRelayed();
    const error = new Error('declined');
    for (let position = 0, wasCut = true; wasCut; position++) {
      let responses = 0;
      const result = relayed(async (db) => {
        await db.query(add(1));
        void relay.cutAt(() => responses++ === position);
        throw error;
      });
      await expect(result).rejects.toBe(error);
      wasCut = responses > position;
      void relay.cutAt(() => false);
      await own.query(add(2));
      expect(await sales()).toEqual([2]);
      await other.query('DELETE FROM sales');
    }
  });

  /** Runs `fn` on a connection that sends `replace(sql)` in place of each text. */
  function runReplacing(replace: (sql: string) => string, fn: (db: Connection) => unknown): Promise<unknown> {
    const borrow = async () => {
      const own = await (isPg ? (pool as pg.Pool).connect() : (pool as mysql.Pool).getConnection());
      const query = (sql: unknown, values: unknown) =>
        Reflect.apply(own.query, own, [typeof sql === 'string' ? replace(sql) : sql, values]);
      return new Proxy(own, { get: (_, key) => (key === 'query' ? query : Reflect.get(own, key)) });
    };
    return fence.transaction<Connection, unknown>({ totalCount: 0, connect: borrow, getConnection: borrow }, lock, fn);
  }

  const DEADLOCK = isPg
    ? 'DO $$ BEGIN RAISE deadlock_detected; END $$'
    : "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213";

  test.each([
    'ROLLBACK TO SAVEPOINT lockd_fence',
    'COMMIT',
    ...(isPg ? [] : ['SET SESSION TRANSACTION READ ONLY', 'DO 0']),
  ])('if the function throws, and %s fails with a conflict, it rejects with that conflict', async (failing) => {
    const result = runReplacing(
      (sql) => (sql === failing ? DEADLOCK : sql),
      (db) =>
        sending(add(1), ...(failing === 'DO 0' ? [add(1)] : []))(db).then(() => Promise.reject(new Error('not found'))),
    );
    await expect(result).rejects.toMatchObject({ code: isPg ? '40P01' : 'ER_LOCK_DEADLOCK' });
    expect([await result.catch(isRetryable), await sales()]).toEqual([true, []]);
  });

  test('a caught duplicate key commits the rest only if the database has kept it', async () => {
    const result = await run(async (db) => {
      await db.query(add(1));
      await db.query(add(1)).catch(ignore);
    }).catch(String);
    expect([result, await sales()]).toEqual(isPg ? [expect.stringContaining('has rolled back'), []] : [undefined, [1]]);
  });

  test('a savepoint lets the function recover from an error', async () => {
    await run(async (db) => {
      for (const sql of [add(1), 'SAVEPOINT a', add(1), 'ROLLBACK TO SAVEPOINT a', add(2)])
        await db.query(sql).catch(ignore);
    });
    expect(await sales()).toEqual([1, 2]);
  });

  test.each([
    [['ROLLBACK']],
    [['ROLLBACK', add(2)]],
    [['ROLLBACK AND CHAIN', add(2)]],
    [['ROLLBACK; BEGIN', add(2)]],
    [['ROLLBACK', 'BEGIN', add(2)]],
    [['SELECT 1; ROLLBACK']],
    [[`${add(2)}; ROLLBACK`]],
  ])('it rejects after the function has sent %j', async (statements) => {
    const result = run(async (db) => {
      for (const sql of [add(1), ...statements]) await db.query(sql).catch(ignore);
    });
    await expect(result).rejects.toMatchObject({ code: 'LOCKD_INVALID', outcome: 'unknown' });
    expect(await sales()).toEqual([]);
  });

  test('it rejects after a ROLLBACK that was not awaited', async () => {
    await expect(run((db) => void db.query('ROLLBACK'))).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  });

  test('a connection that the server ends causes a rejection, and is replaced', async () => {
    const result = run(async (db) => {
      await db.query(add(1));
      const [own] = await rowsOf(db.query(`SELECT ${isPg ? 'pg_backend_pid' : 'connection_id'}() AS id`));
      const id = Number(own?.['id']);
      await other.query(isPg ? `SELECT pg_terminate_backend(${id}, 60000)` : `KILL ${id}`);
      await db.query(add(2)).catch(ignore);
    });
    await expect(result).rejects.toThrow(/connection|socket|EPIPE|ECONNRESET/i);
    expect([await result.catch(isRetryable), await sales()]).toEqual([true, []]);
  });

  async function openRelayed() {
    const relay = await startRelay(database.place);
    const own = poolAt(relay.socket);
    onTestFinished(() => own.end().then(() => relay.stop()));
    /** Cuts the connection between two statements, and resolves when the driver has noticed. */
    function cut(db: Connection): Promise<unknown> {
      relay.cutAll();
      return once(db as unknown as EventEmitter, 'error');
    }
    const relayed = (fn: (db: Connection) => unknown) => fence.transaction<Connection, unknown>(own, lock, fn);
    return { relay, own: own as Pick<Connection, 'query'>, cut, relayed };
  }

  test('a connection that is cut in place of any response is retryable, unless the response is that of COMMIT', async () => {
    const { relay, relayed } = await openRelayed();
    let position = 0;
    for (let wasCommit = false; !wasCommit; position++) {
      await relayed(ignore);
      let responses = 0;
      void relay.cutAt((request, response) => {
        wasCommit = isCommit(request, response);
        return responses++ === position || wasCommit;
      });
      const verdict = await relayed((db) => db.query(add(1))).catch(isRetryable);
      expect([verdict, await sales()]).toEqual(wasCommit ? [false, [1]] : [true, []]);
    }
    expect(position).toBeGreaterThanOrEqual(3);
  });

  test.each<[string, (db: Connection) => unknown, boolean]>([
    ['returns', ignore, true],
    ['sends a statement', (db) => db.query(add(2)), true],
    ['wraps the error', (db) => db.query(add(2)).catch((cause) => Promise.reject(new Error('', { cause }))), true],
    ['throws an error of its own', () => Promise.reject(new Error('declined')), false],
  ])('if the connection is lost between statements, and the function %s, isRetryable is right', async (_, next, is) => {
    const { cut, relayed } = await openRelayed();
    const verdict = await relayed(async (db) => {
      await db.query(add(1));
      await cut(db);
      await next(db);
    }).catch(isRetryable);
    expect([verdict, await sales()]).toEqual([is, []]);
  });

  test('the error of a ROLLBACK that follows a COMMIT without a response is not retryable', async () => {
    const { relay, own } = await openRelayed();
    const db = await (isPg ? (own as pg.Pool).connect() : (own as mysql.Pool).getConnection());
    (db as EventEmitter).on('error', ignore);
    void relay.cutAt(isCommit);
    const verdicts: unknown[] = [];
    for (const sql of ['BEGIN', add(1), 'COMMIT', 'ROLLBACK'])
      await (db as Connection).query(sql).catch((error) => verdicts.push(isRetryable(error)));
    db.release();
    expect([verdicts, await sales()]).toEqual([[false, false], [1]]);
  });

  test.each(['a lost connection', 'a deadlock'])(
    'after the function has committed, %s is not retryable',
    async (fault) => {
      const { cut, relayed } = await openRelayed();
      const verdict = await relayed(async (db) => {
        for (const sql of [add(1), 'COMMIT AND CHAIN']) await db.query(sql);
        if (fault === 'a lost connection') await cut(db);
        await db.query(DEADLOCK);
      }).catch(isRetryable);
      expect([verdict, await sales()]).toEqual([false, [1]]);
    },
  );

  test.each(
    isPg
      ? ['COMMIT', '/* done */ end', `ROLLBACK; ${add(1)}`]
      : ['COMMIT', 'DROP TABLE IF EXISTS absent', 'DO 0; ANALYZE TABLE seats'],
  )('a connection that is cut in place of the response to its own %s is not retryable', async (sql) => {
    const { relay, relayed } = await openRelayed();
    const verdict = await relayed(async (db) => {
      await db.query(add(1));
      void relay.cutAt(() => true);
      await db.query(sql);
    }).catch(isRetryable);
    expect([verdict, await sales()]).toEqual([false, [1]]);
  });

  /** Fails with a lock conflict, which leaves the transaction open. */
  async function conflict(db: Connection): Promise<void> {
    await other.query('BEGIN');
    await other.query(take(0));
    await db
      .query('SELECT CASE WHEN taken > 0 THEN 1 /**/ END FROM seats WHERE id = 0 FOR UPDATE NOWAIT')
      .finally(() => other.query('ROLLBACK'));
  }

  test.each([
    ['ROLLBACK', true, []],
    [isPg ? `ROLLBACK; ${add(1)}` : 'COMMIT', false, [1]],
  ])('if the function sends %s before it rethrows a conflict, isRetryable is %s', async (sql, is, ids) => {
    const verdict = await run(async (db) => {
      await db.query(add(1));
      await conflict(db).catch(async (error) => {
        await db.query(sql);
        throw error;
      });
    }).catch(isRetryable);
    expect([verdict, await sales()]).toEqual([is, ids]);
  });

  test("the function gets the driver's type of connection, on which no listener is left behind", async () => {
    const countListeners = () =>
      fence.transaction(pool as pg.Pool, lock, (db) => {
        expectTypeOf(db).toEqualTypeOf<pg.PoolClient>();
        return db.eventNames().map((event) => db.listenerCount(event));
      });
    expect(await countListeners()).toEqual(await countListeners());
  });

  test('a statement that comes during or after the rollback is refused', async () => {
    let kept: Connection | undefined;
    let during: unknown;
    await run((db) => {
      kept = db;
      process.nextTick(() => (during = db.query(add(3)).catch(String)));
      throw new Error('another branch has failed');
    }).catch(ignore);
    expect(await during).toContain('await each statement');
    await expect(kept?.query(add(1))).rejects.toThrow('await each statement');
    // The connection is now in the next borrower's transaction.
    await run(() => expect(kept?.query(add(2))).rejects.toThrow('await each statement'));
    expect(await sales()).toEqual([]);
  });

  test('the connection is reused after a commit and after a rollback, and can write', async () => {
    const idOf = async (db: Pick<Connection, 'query'>) =>
      rowsOf(db.query(`SELECT ${isPg ? 'pg_backend_pid' : 'connection_id'}() AS id`));
    const direct = pool as Pick<Connection, 'query'>;
    const id = await run(idOf);
    await direct.query(add(1));
    await run((db) => db.query(add(1))).catch(ignore);
    await direct.query(add(2));
    expect([await idOf(direct), await sales()]).toEqual([id, [1, 2]]);
  });

  test('release() in the function does not pass the open transaction to the next borrower', async () => {
    let next: unknown;
    await run(async (db) => {
      await db.query(add(1));
      next = (pool as Pick<Connection, 'query'>).query('ROLLBACK');
      db.release();
      for (const id of [2, 3]) await db.query(add(id));
    });
    await next;
    expect(await sales()).toEqual([1, 2, 3]);
  });

  describe.each(isPg ? ['pg'] : [])('with %s', () => {
    test.each(['on', 'off'])('a lock name stays text if standard_conforming_strings is %s', async (setting) => {
      const options = `-c standard_conforming_strings=${setting}`;
      const own = new pg.Pool({ host: database.place, user: 'postgres', options });
      onTestFinished(() => own.end());
      const names = ["o'brien", 'dir\\', "\\'", '\\n', '$1$2', "$&$'", "');--", 'Ä b'].map((each) => setting + each);
      await fence.transaction(own, { name: setting, names, token: 2 }, ignore);
      for (const each of names)
        await expect(fence.guard({ name: each, token: 1 }, other.query)).rejects.toBeInstanceOf(StaleToken);
    });

    describe.each<[string, pg.PoolConfig]>([
      ['a pool', {}],
      ['a pool in pipeline mode', { pipeline: true }],
      [
        'a pool whose connections report no transaction status',
        {
          Client: class extends pg.Client {
            override getTransactionStatus = undefined as never;
          },
        },
      ],
    ])('on %s', (_, settings) => {
      function runOwn<Value>(fn: (db: pg.PoolClient) => Value | Promise<Value>): Promise<Value> {
        const own = new pg.Pool({ host: database.place, user: 'postgres', ...settings });
        onTestFinished(() => own.end());
        return fence.transaction(own, lock, fn);
      }

      test.each([
        [['ROLLBACK', add(2)]],
        [['ROLLBACK AND CHAIN', add(2), 'COMMIT']],
        [['SELECT 1 / 0', 'COMMIT', add(2)]],
        [['ROLLBACK; SELECT 1 / 0', add(2)]],
        [['ROLLBACK; BEGIN; SAVEPOINT a; SELECT 1 / 0', 'ROLLBACK TO a', add(2), 'COMMIT']],
        [['BEGIN', add(2), 'COMMIT']],
        [['start transaction', add(2), 'COMMIT']],
      ])('nothing of %j commits, whether the function awaits each statement or queues them', async (statements) => {
        const all = [add(1), ...statements];
        const queuing = (db: Connection) => Promise.allSettled(all.map((sql) => db.query(sql)));
        const submitting = (db: pg.PoolClient) =>
          Promise.all(all.map((sql) => new Promise((done) => db.query(new pg.Query(sql, done)))));
        // A pg.Query does not show its command tag, and the server ignores a second BEGIN.
        const forms = /^(BEGIN|start)/.test(statements[0] as string) ? [] : [submitting];
        for (const fn of [sending(...all), queuing, ...forms]) {
          await expect(runOwn<unknown>(fn)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
          expect(await sales()).toEqual([]);
        }
      });

      test('statements behind a return to a savepoint keep their order and values, and commit unawaited', async () => {
        const order: unknown[] = [];
        await runOwn((db) => {
          const reused = { text: 'INSERT INTO sales VALUES ($1)', values: [0] };
          for (const [index, step] of ['SAVEPOINT a', 1, 'ROLLBACK TO a', 2, 3].entries()) {
            if (typeof step === 'number') reused.values.fill(step);
            void db.query(typeof step === 'number' ? reused : step).then(() => order.push(index));
          }
        });
        expect([order, await sales()]).toEqual([
          [0, 1, 2, 3, 4],
          [2, 3],
        ]);
      });

      test('a return to a savepoint works after SET TRANSACTION READ ONLY', async () => {
        await runOwn(async (db) => {
          for (const sql of [add(1), 'SET TRANSACTION READ ONLY', 'SAVEPOINT a', 'ROLLBACK TO a']) await db.query(sql);
          await expect(db.query('SHOW transaction_read_only')).resolves.toMatchObject({
            rows: [{ transaction_read_only: 'on' }],
          });
        });
        expect(await sales()).toEqual([1]);
      });
    });

    test('a connection that is cut in place of the check after a return to a savepoint is retryable', async () => {
      const { relay, relayed } = await openRelayed();
      const verdict = await relayed(async (db) => {
        await db.query('SAVEPOINT a');
        void relay.cutAt((request) => request.includes('txid_current'));
        await Promise.all([db.query('ROLLBACK TO a'), db.query(add(1))]);
      }).catch(isRetryable);
      expect([verdict, await sales()]).toEqual([true, []]);
    });

    test('if the check after a ROLLBACK fails, no further statement is sent', async () => {
      const replace = (sql: string) => (sql.startsWith('SELECT CAST(NULL') ? 'SELECT 1 / 0' : sql);
      await expect(runReplacing(replace, sending('ROLLBACK', add(1)))).rejects.toMatchObject({ code: '22012' });
      expect(await sales()).toEqual([]);
    });

    test('if the function throws, and the return to the savepoint fails, no COMMIT follows', async () => {
      const result = runReplacing(
        // Unlike an error of the server, one of the driver leaves the transaction able to commit.
        (sql) => (sql.startsWith('ROLLBACK TO') ? (null as never) : sql),
        (db) => db.query(add(1)).then(() => Promise.reject(new Error('declined'))),
      );
      await expect(result).rejects.toThrow('declined');
      expect(await sales()).toEqual([]);
    });

    test('a failed pg.Query with a callback does not count as an open cursor', async () => {
      const warnings = recordWarnings();
      await fence.transaction(pool as pg.Pool, lock, async (db) => {
        await db.query('SAVEPOINT a');
        await new Promise((done) => db.query(new pg.Query('SELECT 1 / 0', done)));
        await db.query('ROLLBACK TO a');
      });
      expect(warnings).toEqual([]);
    });

    test('a caught deadlock is retryable, unless a part of the work is committed', async () => {
      const after = (first: string) =>
        run(async (db) => {
          for (const sql of [first, DEADLOCK, add(2)]) await db.query(sql).catch(ignore);
        }).catch(isRetryable);
      expect([await after(add(1)), await after('COMMIT AND CHAIN')]).toEqual([true, false]);
    });

    test('the timeout for idle transactions rejects with its own code, which is retryable', async () => {
      const error = await fence
        .transaction(pool as pg.Pool, lock, async (db) => {
          await Promise.all([once(db, 'error'), db.query('SET LOCAL idle_in_transaction_session_timeout = 1')]);
          await db.query(add(1));
        })
        .catch((thrown) => thrown);
      expect([error, isRetryable(error)]).toMatchObject([{ code: '25P03' }, true]);
    });

    test.each([
      ['COMMIT', false, [1]],
      ['ROLLBACK', true, []],
    ])(
      'an idle timeout that answers the COMMIT, after a %s on the primary, is retryable: %s',
      async (end, ...expected) => {
        const own = await (pool as pg.Pool).connect();
        const query = own.query.bind(own) as (...args: unknown[]) => Promise<unknown>;
        const asRouter = async (...args: unknown[]) => {
          if (args[0] !== 'COMMIT') return query(...args);
          Reflect.deleteProperty(own, 'query');
          await query(end);
          throw Object.assign(new Error('the standby has ended its half'), { code: '25P03' });
        };
        Object.assign(own, { query: asRouter });
        vi.spyOn(pool as pg.Pool, 'connect').mockImplementationOnce((async () => own) as never);
        expect([await run((db) => db.query(add(1))).catch(isRetryable), await sales()]).toEqual(expected);
      },
    );

    test('a lost connection is not retryable after a COMMIT with a callback', async () => {
      const { cut, relayed } = await openRelayed();
      const verdict = await relayed(async (db) => {
        await new Promise((done) => (db as pg.PoolClient).query(`${add(1)}; COMMIT`, done));
        await cut(db);
      }).catch(isRetryable);
      expect([verdict, await sales()]).toEqual([false, [1]]);
    });

    test('a deadlock that follows a COMMIT in the same text is not retryable, also after a ROLLBACK', async () => {
      const verdict = await run((db) =>
        db.query(`${add(1)}; COMMIT; DO $$ BEGIN RAISE deadlock_detected; END $$`).catch(async (error) => {
          await db.query('ROLLBACK').catch(ignore);
          throw error;
        }),
      ).catch(isRetryable);
      expect([verdict, await sales()]).toEqual([false, [1]]);
    });

    describe.each<[string, (db: pg.PoolClient, text: string, callback: (error: Error | null) => void) => unknown]>([
      ['as an argument', (db, text, callback) => db.query(text, callback)],
      ['in its object', (db, text, callback) => db.query({ text, callback } as pg.QueryConfig)],
    ])('a statement with a callback %s', (_, query) => {
      const send = (db: unknown, text: string) =>
        new Promise<void>((resolve, reject) => {
          expect(query(db as pg.PoolClient, text, (error) => (error ? reject(error) : resolve()))).toBeUndefined();
        });

      test('gets a retryable error after a lost connection', async () => {
        const { cut, relayed } = await openRelayed();
        expect(await relayed((db) => cut(db).then(() => send(db, add(1)))).catch(isRetryable)).toBe(true);
      });

      test('gets a retryable error if the server ends the connection', async () => {
        const error = await run((db) => send(db, 'SELECT pg_terminate_backend(pg_backend_pid())')).catch((own) => own);
        expect([error, isRetryable(error)]).toMatchObject([{ code: '57P01' }, true]);
      });
    });

    test("the function gets the session that the pool's wrapper has prepared", async () => {
      const wrapped = pool as unknown as { connect(callback?: unknown): Promise<pg.PoolClient> };
      const connect = wrapped.connect.bind(pool);
      vi.spyOn(wrapped, 'connect').mockImplementation(async (callback) => {
        if (callback !== undefined) return connect(callback);
        const client = await connect();
        await client.query("SET app.tenant = 'b'");
        return client;
      });
      expect(await run((db) => rowsOf(db.query('SHOW app.tenant')))).toEqual([{ 'app.tenant': 'b' }]);
    });

    test('statements with a callback are checked and refused too', async () => {
      const send = (db: unknown, sql: string) => new Promise((done) => (db as pg.PoolClient).query(sql, done));
      await expect(run((db) => send(db, 'ROLLBACK AND CHAIN'))).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
      const kept = (await run((db) => send(db, add(1)).then(() => db))) as pg.PoolClient;
      expect(await send(kept, add(2))).toMatchObject({ code: 'LOCKD_INVALID' });
      expect(() => kept.query(new pg.Query(add(3)))).toThrow('await each statement');
      expect(await sales()).toEqual([1]);
    });
  });

  if (isPg) return;

  test.each(['begin', 'START TRANSACTION READ WRITE', '/* traced */ BEGIN WORK;', `BEGIN; ${add(2)}; COMMIT`])(
    '%j is refused and commits nothing, whether the function throws or continues',
    async (sql) => {
      const throwing = (db: Connection) => db.query(add(1)).then(() => db.query(sql));
      for (const fn of [throwing, sending(add(1), sql, add(2), 'COMMIT')]) {
        await expect(run(fn)).rejects.toMatchObject({
          outcome: 'not-applied',
          message: expect.stringContaining('second transaction'),
        });
        expect(await sales()).toEqual([]);
      }
    },
  );

  test.each(['ANALYZE TABLE seats', 'COMMIT AND CHAIN'])(
    'a BEGIN after %s is reported with an unknown outcome, because a part is committed',
    async (sql) => {
      await expect(run(sending(add(1), sql, 'BEGIN'))).rejects.toMatchObject({ outcome: 'unknown' });
      expect(await sales()).toEqual([1]);
    },
  );

  test.runIf(name === 'MariaDB')('a compound statement that starts with BEGIN commits', async () => {
    await run((db) => db.query(`BEGIN NOT ATOMIC ${add(1)}; END`));
    expect(await sales()).toEqual([1]);
  });

  test.each<[string, (db: mysql.PoolConnection) => Promise<unknown>, number[]]>([
    ['a schema change', (db) => db.query('DROP TABLE IF EXISTS absent'), [1]],
    ['beginTransaction()', (db) => db.beginTransaction(), []],
    ['commit()', (db) => db.commit(), []],
  ])('after %s, it rejects, and commits no further statement', async (_, end, committed) => {
    const result = fence.transaction(pool as mysql.Pool, lock, async (db) => {
      await db.query(add(1));
      await end(db).catch(ignore);
      await db.query(add(2)).catch(ignore);
    });
    await expect(result).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    expect(await sales()).toEqual(committed);
  });

  test.each([
    ['ANALYZE TABLE seats', [add(2)]],
    ['CHECK TABLE seats', [add(2), 'CHECK TABLE seats']],
    ['CHECK TABLE seats', ['TRUNCATE sales']],
    ['CHECK TABLE seats', ['SELECT 1']],
    ['SELECT 1', [`CHECK TABLE seats; ${add(2)}`]],
    ['SELECT 1', [`DROP TABLE IF EXISTS absent; ${add(2)}; COMMIT`]],
    ['DO 0; START TRANSACTION', [add(2), 'COMMIT']],
    ['DO 0; START TRANSACTION READ WRITE', [add(2), add(3), 'COMMIT']],
    ['COMMIT AND CHAIN', [add(2), 'ANALYZE TABLE seats']],
    ["DO ';'; /* again */ begin", [add(2), 'COMMIT']],
    ['/*!40101 START TRANSACTION READ WRITE */', [add(2), 'COMMIT']],
    ['COMMIT AND CHAIN; SELECT absent', [add(2), 'COMMIT']],
  ])('after %s, a former holder commits nothing with %j', async (first, later) => {
    const own = { name: `${first} ${later.join()}`, token: 1 };
    const errors: unknown[] = [];
    const result = fence.transaction(pool as mysql.Pool, own, async (db) => {
      await db.query(add(1));
      await db.query(first).catch(({ code }) => expect(code).toBe('ER_BAD_FIELD_ERROR'));
      // While the first transaction is open, the next holder would wait.
      if (first !== 'SELECT 1')
        await sqlFence('mysql', { requireTransaction: false }).guard({ ...own, token: 2 }, other.query);
      for (const sql of later) await db.query(sql).catch(({ code }) => errors.push(code));
    });
    await expect(result).rejects.toMatchObject({ code: 'LOCKD_INVALID', outcome: 'unknown' });
    expect(errors.filter((code) => code !== 'LOCKD_INVALID')).toEqual([]);
    expect(await sales()).toEqual([1]);
  });

  test('statements that change nothing keep the transaction, its savepoints and its diagnostics', async () => {
    await run(async (db) => {
      for (const sql of [
        add(1),
        'SAVEPOINT a',
        'SET @x = 1',
        add(2),
        'ROLLBACK TO a',
        'DELETE FROM sales WHERE id = 9',
      ])
        await db.query(sql);
      expect(await rowsOf(db.query('SELECT ROW_COUNT() AS n'))).toEqual([{ n: 0 }]);
      await db.query('INSERT IGNORE INTO sales VALUES (1)');
      expect(await rowsOf(db.query('SHOW WARNINGS'))).toMatchObject([{ Code: 1062 }]);
    });
    expect(await sales()).toEqual([1]);
  });

  test('a savepoint works in a database without the fence table', async () => {
    const error = await run(async (db) => {
      await db.query(add(1));
      for (const sql of ['USE information_schema', 'SAVEPOINT a', 'DELETE FROM test.sales', 'ROLLBACK TO a'])
        await db.query(sql);
    }).catch(String);
    await (pool as mysql.Pool).query('USE test');
    expect([error, await sales()]).toEqual([undefined, [1]]);
  });

  test.each(['format', 'escape', 'escapeId', 'unprepare', 'ping'] as const)(
    'after %s(), an error of the function does not cost the connection',
    async (method) => {
      const threadId = () =>
        fence
          .transaction(pool as mysql.Pool, lock, async (db) => {
            await (db[method] as (text: string) => unknown)('a');
            throw new Error(`thread ${db.threadId}`);
          })
          .catch(String);
      const first = await threadId();
      expect([first, await threadId()]).toEqual([expect.stringMatching(/thread \d/), first]);
    },
  );

  test.each([
    ['SELECT 1', undefined, [1, 2]],
    ["PREPARE nothing FROM 'DO 0'; EXECUTE nothing", undefined, [1, 2]],
    ['COMMIT AND CHAIN', 'LOCKD_INVALID', [1]],
  ])('in a database without the fence table, a write after %s commits only if it is fenced', async (sql, code, ids) => {
    const result = await run(async (db) => {
      for (const each of [add(1), 'USE information_schema', sql, 'INSERT INTO test.sales VALUES (2)', 'USE test'])
        await db.query(each);
    }).catch((error) => error.code);
    await (pool as mysql.Pool).query('USE test');
    expect([result, await sales()]).toEqual([code, ids]);
  });

  test('if the function throws after the guard has failed to repeat, only its token is stored', async () => {
    const own = { name: 'elsewhere', token: 2 };
    const result = fence.transaction<Connection, unknown>(pool, own, async (db) => {
      await sending(add(1), 'USE information_schema', "PREPARE s FROM 'DO 0'; EXECUTE s", 'USE test')(db);
      throw new Error('declined');
    });
    await expect(result).rejects.toThrow('declined');
    await expect(fence.guard({ ...own, token: 1 }, other.query)).rejects.toBeInstanceOf(StaleToken);
    expect(await sales()).toEqual([]);
  });

  test.each([0, 1])('a session keeps autocommit = %i after a commit, a throw and a stale token', async (setting) => {
    const direct = pool as mysql.Pool;
    await direct.query(`SET autocommit = ${setting}`);
    onTestFinished(async () => void (await direct.query('SET autocommit = 1')));
    const session = () => rowsOf(direct.query('SELECT @@autocommit, connection_id()'));
    const before = await session();
    for (const transaction of [() => run(ignore), () => run(sending('ROLLBACK')), () => run(ignore, 1)]) {
      await transaction().catch(ignore);
      await run(() => Promise.reject(new Error('declined'))).catch(ignore);
      expect(await session()).toEqual(before);
    }
  });

  test('if the connection is lost after the commit, it resolves, and the pool gets a new connection', async () => {
    const { relay, own, relayed } = await openRelayed();
    const cut = relay.cutAt((request) => request.endsWith('autocommit = 1'));
    await Promise.all([relayed((db) => db.query(add(1))), cut]);
    await own.query(add(2));
    expect(await sales()).toEqual([1, 2]);
  });

  test('a prepared statement is closed after its queued calls', async () => {
    await fence.transaction(pool as mysql.Pool, lock, async (db) => {
      const statement = await db.prepare('INSERT INTO sales VALUES (?)');
      await Promise.all([statement.execute([1]), statement.execute([2]), statement.close()]);
    });
    expect(await sales()).toEqual([1, 2]);
  });

  test('after the function has thrown, the callback connection is refused, but destroy() is not', async () => {
    let kept: mysql.PoolConnection | undefined;
    let during: unknown;
    const result = fence.transaction(pool as mysql.Pool, lock, (db) => {
      kept = db;
      during = new Promise(setImmediate).then(() => db.connection).catch(String);
      throw new Error('another branch has failed');
    });
    await expect(result).rejects.toThrow('another branch');
    expect(await during).toContain('await each statement');
    expect(() => kept?.destroy()).not.toThrow();
  });

  test.each([
    ['DELETE FROM sales WHERE id = 9', true, []],
    ['COMMIT AND CHAIN', false, [1]],
  ])('after an EXECUTE of %s, isRetryable is %s for a lock timeout', async (sql, is, ids) => {
    const verdict = await run(async (db) => {
      for (const each of [add(1), `PREPARE s FROM '${sql}'`, 'EXECUTE s']) await db.query(each);
      await conflict(db);
    }).catch(isRetryable);
    expect([verdict, await sales()]).toEqual([is, ids]);
  });

  test.each([
    ['ANALYZE TABLE seats', false, [1]],
    ['DO 0; ANALYZE TABLE seats', false, [1]],
    ["/* a read */ SELECT ';'", true, []],
    ['SET @x = 1', true, []],
  ])('after %s, isRetryable is %s for a lost connection', async (sql, is, ids) => {
    const { cut, relayed } = await openRelayed();
    const verdict = await relayed(async (db) => {
      for (const each of [add(1), sql]) await db.query(each);
      await cut(db);
    }).catch(isRetryable);
    expect([verdict, await sales()]).toEqual([is, ids]);
  });

  test('a lost connection is not retryable after a schema change that has committed, and was refused', async () => {
    const { cut, relayed } = await openRelayed();
    const verdict = await relayed(async (db) => {
      await db.query(add(1));
      const error = await db.query('CREATE TABLE archive (id int)').catch((refusal) => refusal);
      await cut(db);
      throw error;
    }).catch(isRetryable);
    expect([verdict, await sales()]).toEqual([false, [1]]);
  });

  test('a conflict at the fence after a restart is not retryable, because the first part is committed', async () => {
    const error = await run(async (db) => {
      for (const sql of [add(1), 'SET innodb_lock_wait_timeout = 1', 'COMMIT AND CHAIN']) await db.query(sql);
      await other.begin('READ COMMITTED');
      await fence.guard(lock, other.query);
      await db.query(add(2)).catch(ignore);
    }).catch((thrown) => thrown);
    await other.query('ROLLBACK');
    await (pool as mysql.Pool).query('SET innodb_lock_wait_timeout = DEFAULT');
    expect([error, isRetryable(error), await sales()]).toMatchObject([{ outcome: 'unknown' }, false, [1]]);
  });

  test('if the function throws while a stream is paused, it rejects, and the next transaction passes', async () => {
    const error = new Error('a bad row');
    // Otherwise the server would end the connection by itself.
    await (pool as mysql.Pool).query('SET SESSION net_write_timeout = 3600');
    const result = fence.transaction(pool as mysql.Pool, lock, async (db) => {
      await db.query(add(1));
      const connection = db.connection as unknown as withCallbacks.Connection;
      await once(connection.query("SELECT repeat('x', 1000) FROM seats a, seats b, seats c").stream(), 'readable');
      throw error;
    });
    await expect(result).rejects.toBe(error);
    expect(await sales()).toEqual([]);
  });

  test.each([
    [{ rowsAsArray: true }, [1]],
    [{ nestTables: true }, { '': { n: 1 } }],
  ])('it works on a pool with %j', async (settings, row) => {
    const own = mysql.createPool({ socketPath: database.place, user: 'root', database: 'test', ...settings });
    const [rows] = await fence.transaction(own, lock, (db) => db.query('SELECT 1 AS n'));
    await own.end();
    expect(rows).toEqual([row]);
  });

  /** `take(2)` in `fn` ends in a deadlock. MySQL rolls back the transaction that has changed fewer rows. */
  async function withDeadlock(fn: (db: mysql.PoolConnection) => Promise<unknown>): Promise<unknown> {
    await other.query('BEGIN');
    await other.query('UPDATE seats SET taken = taken + 1 WHERE id > 1');
    let blocked: unknown;
    const result = await fence
      .transaction(pool as mysql.Pool, lock, async (db) => {
        await db.query(add(1));
        await db.query(take(0));
        blocked = other.query(take(0));
        await fn(db).catch(ignore);
      })
      .catch((error: unknown) => error);
    await blocked;
    await other.query('ROLLBACK');
    return result;
  }

  test.each<[string, (db: mysql.PoolConnection) => Promise<unknown>]>([
    ['returns', (db) => db.query(take(2))],
    ['writes on', (db) => db.execute(take(2)).catch(() => db.execute(add(2)))],
    ['has sent further writes', (db) => Promise.allSettled([db.query(take(2)), db.query(add(2))])],
    ['begins anew', (db) => db.query(take(2)).catch(() => db.beginTransaction().then(() => db.query(add(2))))],
    [
      'uses prepared statements',
      async (db) => {
        const statements = [await db.prepare(take(2)), await db.prepare(add(2))];
        for (const statement of statements) await statement.execute([]).catch(ignore);
      },
    ],
  ])('if the function catches a deadlock and %s, nothing is written, and the error is retryable', async (_, fn) => {
    const error = await withDeadlock(fn);
    expect(error).toMatchObject({ code: 'LOCKD_INVALID', outcome: 'not-applied', cause: { errno: 1213 } });
    expect([isRetryable(error), await sales()]).toEqual([true, []]);
  });

  test('if the function catches a deadlock and throws another error, it rejects with the deadlock', async () => {
    await other.query('BEGIN');
    await other.query('UPDATE seats SET taken = taken + 1 WHERE id > 1');
    let blocked: unknown;
    const result = run(async (db) => {
      await db.query(take(0));
      blocked = other.query(take(0));
      await db.query(take(2)).catch(ignore);
      throw new Error('not found');
    });
    await expect(result).rejects.toMatchObject({ errno: 1213 });
    await blocked;
    await other.query('ROLLBACK');
  });

  test('no write commits after a deadlock that a procedure or the callback connection has caught', async () => {
    const body = `DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; SELECT 1; ${take(2)}; ${add(2)}; END`;
    // The test's MariaDB has no system tables, and therefore only anonymous procedures.
    if (name === 'MySQL') await other.query(`CREATE PROCEDURE book() BEGIN ${body}`);
    const bare = (db: mysql.PoolConnection) => (db.connection as unknown as withCallbacks.Connection).promise();
    const catchers: ((db: mysql.PoolConnection) => Promise<unknown>)[] = [
      (db) => bare(db).query(take(2)),
      (db) => Promise.allSettled([bare(db).query(take(2)), bare(db).query(add(2))]).then(() => db.query(add(3))),
      (db) => db.query(take(2)).catch(() => bare(db).query(add(2))),
      (db) => db.query(name === 'MySQL' ? 'CALL book()' : `BEGIN NOT ATOMIC ${body}`).then(() => db.query(add(3))),
    ];
    for (const fn of catchers) expect(await withDeadlock(fn)).toMatchObject({ code: 'LOCKD_INVALID' });
    expect(await sales()).toEqual([]);
  });

  test('queued statements keep their values, and a statement after the end is refused', async () => {
    const kept = await fence.transaction(pool as mysql.Pool, lock, async (db) => {
      const values = [0];
      await Promise.all([1, 2].map((id) => db.query('INSERT INTO sales VALUES (?)', values.fill(id))));
      await db.query('SELECT 0 AS serverStatus; DO 0');
      await db.execute('SELECT 0 AS serverStatus');
      return db;
    });
    await expect(kept.query(add(3))).rejects.toThrow('await each statement');
    expect(await sales()).toEqual([1, 2]);
  });
});
