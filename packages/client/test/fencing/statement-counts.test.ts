/** Each statement is a round trip under the lock, so a change to these counts is a change to every user's latency. */
import { EventEmitter } from 'node:events';
import { type FencedLock, sqlFence } from '@lockd/client/fencing';
import { describe, expect, test } from 'vitest';

type Dialect = 'postgresql' | 'mysql';

const IN_TRANSACTION_WITH_AUTOCOMMIT = 3;

/** A connection that records its statements. No statement of the application changes a row. */
class Connection extends EventEmitter {
  readonly sent: string[] = [];
  readonly #dialect: Dialect;

  constructor(dialect: Dialect) {
    super();
    this.#dialect = dialect;
  }

  async query(query: string | { readonly sql: string }): Promise<unknown> {
    const sql = typeof query === 'string' ? query : query.sql;
    this.sent.push(sql);
    const rows = [{ token: '7', txid: '1' }];
    if (this.#dialect === 'postgresql') return { command: sql.split(' ')[0], rows };
    if (sql.endsWith('FOR UPDATE')) return [rows, [{}]];
    return [{ serverStatus: IN_TRANSACTION_WITH_AUTOCOMMIT, affectedRows: 0, warningStatus: 0, info: '' }, undefined];
  }

  execute(query: string): Promise<unknown> {
    return this.query(query);
  }

  async prepare(query: string | { readonly sql: string }): Promise<{ execute(values: string[]): Promise<unknown> }> {
    return { execute: () => this.query(query) };
  }

  release(): void {}
}

const DECLINED = new Error('declined');

async function textsOf(dialect: Dialect, lock: FencedLock, fn: (db: Connection) => unknown): Promise<string[]> {
  const connection = new Connection(dialect);
  const borrow = async (): Promise<Connection> => connection;
  await sqlFence(dialect)
    .transaction({ totalCount: 0, connect: borrow, getConnection: borrow }, lock, fn)
    .catch((error: unknown) => expect(error).toBe(DECLINED));
  return connection.sent;
}

async function statementsOf(...args: Parameters<typeof textsOf>): Promise<number> {
  return (await textsOf(...args)).length;
}

const seat = { name: 'seat', token: 7 };
const decline = (): Promise<never> => Promise.reject(DECLINED);
const undo = (db: Connection): Promise<unknown> => db.query('ROLLBACK TO own');

test.each<Dialect>(['postgresql', 'mysql'])(
  'in %s, each text has one statement, because routers classify a text by its first one',
  async (dialect) => {
    const lock = { name: 'a;b', names: ['a;b', 'c'], token: 7 };
    const texts = await Promise.all([undo, decline].map((fn) => textsOf(dialect, lock, fn)));
    expect(texts.flat()).toContain('ROLLBACK TO SAVEPOINT lockd_fence');
    expect(texts.flat().filter((text) => text.includes(';'))).toEqual([]);
  },
);

test('in postgresql, a throw adds one statement, and so does each return to a savepoint', async () => {
  expect(await statementsOf('postgresql', seat, decline)).toBe(4 + 1);
  expect(await statementsOf('postgresql', seat, (db) => undo(db).then(() => undo(db)))).toBe(4 + 2 + 2);
});

describe('pg gets the next statement', () => {
  async function isSentAtOnceAfter(sql: string): Promise<boolean> {
    let isSent = false;
    await textsOf('postgresql', seat, (db) => {
      const both = [db.query(sql), db.query('SELECT 2')];
      isSent = db.sent.includes('SELECT 2');
      return Promise.all(both);
    });
    return isSent;
  }

  test.each([
    'rollback to a',
    '\n\tabort',
    'SELECT 1;commit',
    '/* a /* nested */ comment */ end',
    '-- a comment\r\n-- and another\rbegin',
    '-- \u2028\nstart transaction',
    "prepare transaction 'a'",
  ])('only after the result of %j', async (sql) => {
    expect(await isSentAtOnceAfter(sql)).toBe(false);
  });

  test.each([
    'SAVEPOINT a',
    "UPDATE jobs SET state = 'abort',\nstart = CASE\nWHEN true THEN 1\nEND",
    'SELECT 1; ending',
  ])('at once after %j, so that a pipeline stays one round trip', async (sql) => {
    expect(await isSentAtOnceAfter(sql)).toBe(true);
  });
});

test.each<[Dialect, string, number[]]>([
  ['postgresql', '', [4, 4, 4]],
  ['postgresql', 'shop:', [4, 4, 4]],
  ['mysql', '', [10, 28, 208]],
  ['mysql', 'shop:', [10, 28, 208]],
])(
  'in %s, with the prefix %j, a transaction adds %j statements for 1, 10 and 100 names',
  async (dialect, prefix, all) => {
    const added = [1, 10, 100].map(async (length) => {
      const names = Array.from({ length }, (_, index) => `seat:${index}`);
      const sent = await statementsOf(dialect, { name: 'seat:0', names, prefix, token: 7 }, async (db) => {
        for (const name of names) await db.query(`DELETE FROM seats WHERE name = '${name}'`);
      });
      return sent - length;
    });
    expect(await Promise.all(added)).toEqual(all);
  },
);

describe('in every form of a call to mysql2', () => {
  const FORMS: readonly ((db: Connection, sql: string) => Promise<unknown>)[] = [
    (db, sql) => db.query(sql),
    (db, sql) => db.query({ sql }),
    (db, sql) => db.execute(sql),
    async (db, sql) => (await db.prepare(sql)).execute([]),
    async (db, sql) => (await db.prepare({ sql })).execute(['BEGIN']),
  ];
  const countsAfter = async (sql: string): Promise<Set<number>> => {
    const counts = FORMS.map((send) =>
      statementsOf('mysql', seat, async (db) => {
        await send(db, sql);
        await db.query('DO 1');
        await db.query('DO 2');
      }),
    );
    return new Set(await Promise.all(counts));
  };

  test.each([
    'begin',
    '\n\tSTART TRANSACTION',
    'BEGIN WORK ;',
    'begin; DO 1',
    'start /* a */ transaction read only',
    "/* it's\n */ -- it's\n# it's\nBEGIN",
    "begin /*traceparent='00-1'*/",
    'begin -- a',
  ])('%j is refused before it is sent', async (sql) => {
    for (const send of FORMS) {
      let refusal: unknown;
      const texts = await textsOf('mysql', seat, async (db) => {
        refusal = await send(db, sql).catch(String);
        await decline();
      });
      expect(refusal).toContain('has begun a second transaction');
      expect(texts).toEqual(await textsOf('mysql', seat, decline));
    }
  });

  test.each([
    'BEGIN NOT ATOMIC DO 1; END',
    'BEGIN /*M! NOT ATOMIC DO 1; END */',
    'BEGIN -- ;\nNOT ATOMIC END',
    'DO 0;\n\tstart transaction',
    'COMMIT',
    'ROLLBACK WORK AND CHAIN',
    'ROLLBACK /* TO a */',
    'EXECUTE prepared',
    "/* it's\n */ -- it's\n# it's\nCOMMIT",
    '/*!40101 BEGIN */',
    '/*M!100100 BEGIN */',
    '/*!99999 DO 1 */ BEGIN',
    'ROLLBACK TO a;BEGIN',
    'DO 1--1; BEGIN',
    "DO 2*/* it's */3; BEGIN",
    "DO '#', \"/*\", `'`, ''; BEGIN",
    String.raw`DO '\'', '\\'; BEGIN`,
    String.raw`DO 'C:\'; BEGIN`,
  ])('the guard repeats once after %j', async (sql) => {
    expect(await countsAfter(sql)).toEqual(new Set([16]));
  });

  test.each([
    'SET @begin = 1',
    'SAVEPOINT start',
    'ROLLBACK TO a',
    'rollback /* only */ work\nto savepoint a',
    'CALL commit_order()',
    'USE other',
    'DELETE FROM shifts WHERE\nstart < now();',
    "DELETE FROM notes WHERE `a;begin` IN ('it''s; begin', \"; commit\")",
    '/* ; BEGIN */ DO 1 -- ; BEGIN',
    '/* a */ SELECT 1 AS /* b */ begin',
    '# begin;\nDO 1',
  ])('the guard does not repeat after %j', async (sql) => {
    expect(await countsAfter(sql)).toEqual(new Set([13]));
  });
});
