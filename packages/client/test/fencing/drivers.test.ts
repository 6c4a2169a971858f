import { readFileSync } from 'node:fs';
import { FenceConflict, isRetryable, type SqlDialect, StaleToken, sqlFence } from '@lockd/client/fencing';
import { describe, expect, test } from 'vitest';

const lock = { name: 'seat:12', token: 7 };
const failing = (error: unknown) => (): never => {
  throw error;
};

describe('the guard accepts the result format of each driver', () => {
  const rows = (token: unknown): readonly unknown[] => [{ token }];
  test.each<[string, (token: unknown) => unknown]>([
    ['rows: postgres, Prisma, TypeORM, mariadb', rows],
    ['{ rows }: pg, Kysely, Drizzle, libSQL', (token) => ({ rows: rows(token) })],
    ['[rows, fields]: mysql2, Sequelize', (token) => [rows(token), []]],
  ])('fence.guard() reads the fencing token from a driver result of the form %s', async (_, shape) => {
    for (const token of ['7', 7, 7n]) {
      await sqlFence('sqlite').guard(lock, () => shape(token));
      await sqlFence('postgresql').guard(lock, async () => shape(token));
    }
    expect(() => sqlFence('sqlite').guard(lock, () => shape('8'))).toThrow(StaleToken);
    await expect(sqlFence('postgresql').guard(lock, async () => shape('8'))).rejects.toBeInstanceOf(StaleToken);
  });

  test.each([[undefined], [[]], [[['7']]], [{ rowCount: 1 }], [[{ token: null }]], [[{ token: '6' }]]])(
    'fence.guard() throws if the query returns the result %j instead of the expected row',
    (result) => {
      expect(() => sqlFence('sqlite').guard(lock, () => result)).toThrow('must return the rows');
    },
  );
});

test('fence.guard() rejects if it cannot check its transaction', async () => {
  const lost = new Error('connection lost');
  const results = [[{ token: '7', txid: '1' }]];
  await expect(sqlFence('postgresql').guard(lock, async () => results.shift() ?? failing(lost)())).rejects.toBe(lost);
});

test.each<SqlDialect>(['postgresql', 'mysql', 'sqlite'])(
  'in %s, fence.guard() is refused as outside a transaction if its query returns false',
  (dialect) => {
    expect(() => sqlFence(dialect).guard(lock, () => false)).toThrow('"seat:12" ran outside a transaction');
  },
);

test("fence.guard() refuses a transaction of TiDB whose snapshot is older than the guard's wait", async () => {
  const guardAt = (level: string) =>
    sqlFence('mysql').guard(lock, async (sql) => {
      const column = /\/\*T! , @@transaction_isolation AS (\w+) \*\//.exec(sql)?.[1];
      return column === undefined ? [{}] : [[{ token: '7', [column]: level }]];
    });
  await guardAt('READ-COMMITTED');
  await expect(guardAt('REPEATABLE-READ')).rejects.toThrow("transaction_isolation = 'READ-COMMITTED'");
});

describe('retryable database errors', () => {
  test.each<[string, object]>([
    ['pg: serialization failure', { code: '40001' }],
    ['pg: ended while idle in a transaction', { code: '25P03' }],
    ['mysql2: deadlock', { code: 'ER_LOCK_DEADLOCK', errno: 1213 }],
    ['TiDB: write conflict', { errno: 9007 }],
    ['better-sqlite3', { code: 'SQLITE_BUSY_SNAPSHOT' }],
    ['node:sqlite', { code: 'ERR_SQLITE_ERROR', errcode: 517 }],
    ['Drizzle', { cause: { code: '40P01' } }],
    ['Sequelize', { original: { errno: 1205 } }],
    ['TypeORM', { driverError: { code: '40001' } }],
    ['Prisma 6', { code: 'P2010', meta: { code: '40001' } }],
    ['Prisma 7', { code: 'P2010', meta: { driverAdapterError: { cause: { originalCode: '1213' } } } }],
  ])('fence.guard() converts a transient database error (%s) to a retryable FenceConflict', (_, fields) => {
    const error = Object.assign(new Error('of the driver'), fields);
    expect(isRetryable(error)).toBe(true);
    expect(() => sqlFence('mysql').guard(lock, failing(error))).toThrow(FenceConflict);
  });

  test('fence.guard() rethrows other database errors unchanged, and isRetryable() returns false for them', () => {
    const circular = new Error('in a circle');
    circular.cause = circular;
    const others = [
      circular,
      Object.assign(new Error('unique'), { code: '23505' }),
      new StaleToken('a', 1, 2),
      new AggregateError([], 'of several transactions', { cause: { code: '40P01' } }),
      null,
      'x',
    ];
    for (const error of others) {
      expect(isRetryable(error)).toBe(false);
      let thrown: unknown;
      try {
        sqlFence('mysql').guard(lock, failing(error));
      } catch (caught) {
        thrown = caught;
      }
      expect(thrown).toBe(error);
    }
  });
});

describe('invalid arguments are rejected before any query', () => {
  test.each<[string, unknown]>([
    ['no lock', undefined],
    ['no token', { name: 'a' }],
    ['a token as text', { name: 'a', token: '7' }],
    ['an empty name', { name: '', token: 7 }],
  ])('fence.guard() throws LOCKD_INVALID before any query if an argument is invalid (%s)', (_, mistaken) => {
    const guard = () => sqlFence('sqlite').guard(mistaken as never, failing(new Error('was asked')));
    expect(guard).toThrow(expect.objectContaining({ code: 'LOCKD_INVALID' }));
  });

  test('sqlFence() rejects `requireTransaction` for SQLite, or if it is not a boolean', () => {
    expect(() => sqlFence('sqlite', { requireTransaction: true })).toThrow('return false outside a transaction');
    expect(() => sqlFence('postgresql', { requireTransaction: 'no' as never })).toThrow('true or false');
  });

  test('sqlFence() rejects an unknown SQL dialect, and a table name that would need quoting', () => {
    expect(() => sqlFence('oracle' as never)).toThrow('postgresql, mysql, sqlite');
    expect(() => sqlFence('sqlite', { table: 'a; DROP TABLE b' })).toThrow('app.lockd_fences');
    expect(sqlFence('sqlite', { table: 'app.fences' }).createTable).toContain(' app.fences ');
  });
});

test.each<SqlDialect>(['postgresql', 'mysql', 'sqlite'])(
  'docs/reference/fencing.md shows the exact CREATE TABLE statement of the fencing token table for the SQL dialect %s',
  (dialect) => {
    const page = readFileSync(new URL('../../../../docs/reference/fencing.md', import.meta.url), 'utf8');
    expect(page).toContain(sqlFence(dialect).createTable);
  },
);
