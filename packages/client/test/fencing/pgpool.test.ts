/** Pgpool-II sends a transaction's reads to a standby unless it has noticed a write in that transaction. */
import { StaleToken, sqlFence } from '@lockd/client/fencing';
import {
  type DatabaseServer,
  installedProxy,
  installedServers,
  type ServerProgram,
  startPgpool,
  startServer,
  startStandby,
} from '@lockd/example-databases';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

type Work = (db: pg.PoolClient) => Promise<unknown>;

const PGPOOL = installedProxy('pgpool') as string;
const POSTGRESQL = installedServers().find(({ name }) => name === 'PostgreSQL') as ServerProgram;
const isMissing = (PGPOOL === undefined || POSTGRESQL === undefined) && process.env['CI_REQUIRE_ALL'] !== '1';
const fence = sqlFence('postgresql');
const ignore = (): void => {};

describe.skipIf(isMissing)('behind Pgpool-II (needs PostgreSQL and Pgpool-II)', { tags: 'thorough' }, () => {
  const started: DatabaseServer[] = [];
  let primary: DatabaseServer;
  let standby: DatabaseServer;
  let byDefault: DatabaseServer;
  let token = 1;

  function poolAt({ socket }: DatabaseServer, settings?: pg.PoolConfig): pg.Pool {
    const pool = new pg.Pool({ host: socket, user: 'postgres', max: 1, ...settings }).on('error', ignore);
    onTestFinished(() => pool.end());
    return pool;
  }

  async function startRouter(mode: string): Promise<DatabaseServer> {
    const settings = { num_init_children: 4, ...(mode !== 'transaction' && { disable_load_balance_on_write: mode }) };
    const router = await startPgpool(PGPOOL, primary.socket, standby.socket, settings);
    started.push(router);
    return router;
  }

  beforeAll(async () => {
    started.push((primary = await startServer(POSTGRESQL)));
    const admin = new pg.Pool({ host: primary.socket, user: 'postgres' });
    await admin.query(
      `${fence.createTable} CREATE TABLE servers AS SELECT 'standby' AS name; CREATE TABLE sales (id int)`,
    );
    started.push((standby = await startStandby(POSTGRESQL, primary.socket, 3_600_000)));
    await admin.query("UPDATE servers SET name = 'primary'");
    await admin.end();
    byDefault = await startRouter('transaction');
  });
  afterAll(async () => {
    for (const server of started.toReversed()) await server.stop();
  });

  const read = async (db: Pick<pg.Pool, 'query'>) => (await db.query('SELECT name FROM servers')).rows[0].name;
  const readAfter =
    (...statements: string[]): Work =>
    async (db) => {
      for (const sql of statements) await db.query(sql).catch(ignore);
      return read(db);
    };
  const readAfterReturn = readAfter('SAVEPOINT a', 'ROLLBACK TO a');
  const fenced = (pool: pg.Pool, work: Work) => fence.transaction(pool, { name: 'seat', token: ++token }, work);

  async function guarded(pool: pg.Pool, work: Work): Promise<unknown> {
    const db = await pool.connect();
    try {
      await db.query('BEGIN');
      await fence.guard({ name: 'seat', token: ++token }, (sql, values) => db.query(sql, values));
      return await work(db);
    } finally {
      await db.query('COMMIT');
      db.release();
    }
  }

  test('a read without a fence goes to the standby, and a guard outside a transaction is refused', async () => {
    const pool = poolAt(byDefault);
    expect(await read(pool)).toBe('standby');
    const outside = fence.guard({ name: 'seat', token: ++token }, (sql, values) => pool.query(sql, values));
    await expect(outside).rejects.toThrow('outside a transaction');
  });

  describe.each([false, true])('with `pipeline: %s`', (pipeline) => {
    test.each<[string, Work]>([
      ['as the first statement', read],
      ['after a return to a savepoint', readAfterReturn],
      ['after a failed statement and a return', readAfter('SAVEPOINT a', 'SELECT 1 / 0', 'ROLLBACK TO a')],
      ['after a return in a text with several statements', readAfter('SAVEPOINT a', 'ROLLBACK TO a; SELECT 1')],
      ['after a return while it is read-only', readAfter('SET TRANSACTION READ ONLY', 'SAVEPOINT a', 'ROLLBACK TO a')],
      [
        'with parameters, after a return as a prepared statement',
        async (db) => {
          for (const text of ['SAVEPOINT a', 'ROLLBACK TO a']) await db.query({ name: text, text });
          return (await db.query('SELECT name FROM servers WHERE $1', [true])).rows[0].name;
        },
      ],
      [
        'that is queued behind a return',
        async (db) => {
          await db.query('SAVEPOINT a');
          return (await Promise.all([db.query('ROLLBACK TO a'), read(db)]))[1];
        },
      ],
      [
        'that is queued behind a return in a pg.Query',
        async (db) => {
          await db.query('SAVEPOINT a');
          db.query(new pg.Query('ROLLBACK TO a'));
          return read(db);
        },
      ],
    ])('a read of fence.transaction() %s goes to the primary', async (_, work) => {
      expect(await fenced(poolAt(byDefault, { pipeline }), work)).toBe('primary');
    });
  });

  test('no read follows a BEGIN of the function, after which it would go to the standby', async () => {
    await expect(fenced(poolAt(byDefault), readAfter('BEGIN'))).rejects.toThrow('has begun a second transaction');
  });

  test.each(['SELECT 1', 'SELECT 1 / 0'])(
    'a throw after %s stores only the token, and frees both servers',
    async (sql) => {
      const pool = poolAt(byDefault);
      const thrown = fenced(pool, async (db) => {
        await readAfter('INSERT INTO sales VALUES (1)', sql)(db).catch(ignore);
        throw new Error('not found');
      });
      await expect(thrown).rejects.toThrow('not found');
      await expect(fence.transaction(pool, { name: 'seat', token: token - 1 }, ignore)).rejects.toBeInstanceOf(
        StaleToken,
      );
      expect((await poolAt(primary).query('SELECT FROM sales')).rowCount).toBe(0);
      const open = "SELECT FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'";
      for (const server of [primary, standby]) expect((await poolAt(server).query(open)).rowCount).toBe(0);
    },
  );

  test.each([
    ['transaction', 'primary', 'primary', 'standby'],
    ['trans_transaction', 'primary', 'primary', 'primary'],
    ['always', 'primary', 'primary', 'primary'],
    ['dml_adaptive', 'standby', 'standby', 'standby'],
    ['off', 'standby', 'standby', 'standby'],
  ])('with the mode %s, reads go where docs/reference/fencing.md states', async (mode, ...expected) => {
    const pool = poolAt(await startRouter(mode));
    const places = [
      await fenced(pool, readAfterReturn),
      await guarded(pool, read),
      await guarded(pool, readAfterReturn),
    ];
    expect(places).toEqual(expected);
  });
});
