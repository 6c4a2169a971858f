import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import type { LockClient } from '@lockd/client';
import { sqlFence } from '@lockd/client/fencing';
import { describe, expect, test } from 'vitest';
import { id, ignore, start } from '../each/each-fixture.ts';
import { setUp } from '../schedule/schedule-fixture.ts';

interface Connection {
  query(sql: unknown): Promise<unknown>;
}
type Work = (db: Connection) => unknown;

const lock = { name: 'accounts', token: 7 };
const rows = [{ token: '7', txid: '1' }];
const IN_TRANSACTION = 1;
const WRITE = 'UPDATE accounts SET balance = 0';
const REFUSED = {
  code: 'LOCKD_INVALID',
  message: expect.stringContaining('cannot use a transaction that began outside it'),
};

describe.each([
  ['postgresql', () => ({ rows })],
  [
    'mysql',
    (sql: string) => (sql.startsWith('SELECT') ? [rows, [{}]] : [{ serverStatus: IN_TRANSACTION, affectedRows: 1 }]),
  ],
] as const)('a fence.transaction in %s', (dialect, respond) => {
  const query = async (given: string | { sql?: string }) =>
    respond(typeof given === 'string' ? given : (given.sql ?? ''));
  const borrow = async () => Object.assign(new EventEmitter(), { query, release: ignore });
  const pool = { totalCount: 0, connect: borrow, getConnection: borrow };
  const transaction = (work: Work) => sqlFence(dialect).transaction(pool, lock, work);
  const once = (locks: LockClient, body: () => unknown) => locks.once('event', { key: 'a', keep: '1d' }, body);

  async function outcomeOf(program: (locks: LockClient) => Promise<unknown>) {
    const { cluster, a, warnings } = await setUp();
    const error = await cluster.advanceUntil(program(a).then(ignore, (thrown: unknown) => thrown));
    const { completions = [] } = await cluster.advanceUntil(a.inspect('event'));
    return { error, records: completions.length, warnings: warnings() };
  }

  test.each<[string, (locks: LockClient) => Promise<unknown>]>([
    ['outside any lock', (locks) => transaction((db) => once(locks, () => db.query(WRITE)))],
    ['under a lock', (locks) => locks.withLock('x', () => transaction((db) => once(locks, () => db.query(WRITE))))],
    [
      'in another job',
      (locks) =>
        locks.once('x', { key: 'a', keep: '1d' }, () => transaction((db) => once(locks, () => db.query(WRITE)))),
    ],
    ['around another one', (locks) => transaction((db) => transaction(() => once(locks, () => db.query(WRITE))))],
    [
      'whose function returns a query builder',
      (locks) =>
        transaction((db) => ({
          // oxlint-disable-next-line unicorn/no-thenable -- a query builder is one
          then: (done: Work, fail: Work) => once(locks, () => db.query(WRITE)).then(done as never, fail),
        })),
    ],
    [
      'that passes its connection out',
      (locks) =>
        locks.withLock('x', async () => {
          const db = await new Promise<Connection>((pass) => void transaction((own) => new Promise(() => pass(own))));
          await once(locks, () => db.query(WRITE));
        }),
    ],
  ])("%s refuses a job's write, and the job is not recorded", async (_, program) => {
    expect(await outcomeOf(program)).toMatchObject({ error: REFUSED, records: 0 });
  });

  test('around `each` refuses the writes of the items, also under a further lock', async () => {
    const errors: unknown[] = [];
    await start(({ each }, { locks }) =>
      transaction((db) =>
        each('credit', [1, 2], { id }, () => locks.withLock('x', () => db.query(WRITE).catch((e) => errors.push(e)))),
      ),
    );
    expect(errors).toMatchObject([REFUSED, REFUSED]);
  });

  test.each([
    'SELECT credit(7)',
    'SELECT 1',
    dialect === 'mysql' ? { sql: 'SELECT 1' } : { text: 'SELECT 1' },
    { name: 'prepared earlier' },
  ])("refuses a job's statement %j", async (sql) => {
    const outcome = await outcomeOf((locks) => transaction((db) => once(locks, () => db.query(sql))));
    expect(outcome).toMatchObject({ error: REFUSED, records: 0, warnings: [] });
  });

  test("refuses a job's access to `db.connection` only with mysql2, where it can send statements", async () => {
    const outcome = await outcomeOf((locks) => transaction((db) => once(locks, () => Reflect.get(db, 'connection'))));
    expect(outcome).toMatchObject(dialect === 'mysql' ? { error: REFUSED, records: 0 } : { records: 1 });
  });

  test.each<[string, (locks: LockClient) => Promise<unknown>]>([
    ['inside the job', (locks) => once(locks, () => transaction((db) => locks.withLock('x', () => db.query(WRITE))))],
    [
      'with the async context of a job that has ended',
      (locks) =>
        transaction(async (db) => {
          let write: () => unknown = ignore;
          await once(locks, () => (write = AsyncResource.bind(() => db.query(WRITE))));
          return write();
        }),
    ],
    [
      'with the async context of a later, unrelated job',
      async (locks) => {
        let pass: (context: AsyncResource) => void = ignore;
        const passed = new Promise<AsyncResource>((resolve) => (pass = resolve));
        const running = transaction(async (db) => (await passed).runInAsyncScope(() => db.query(WRITE)));
        await once(locks, () => (pass(new AsyncResource('queue')), running));
      },
    ],
  ])('accepts a write %s', async (_, program) => {
    expect(await outcomeOf(program)).toEqual({ records: 1, warnings: [] });
  });

  test('accepts the statements of the list of `each`, and those of each item on its own transaction', async () => {
    const { warnings, outcome } = await start(({ each }) =>
      transaction((outer) => {
        async function* items() {
          for (const item of [1, 2, 3]) yield (await outer.query('CALL nextPage()'), item);
        }
        return each('credit', items(), { id, concurrency: 2 }, () => transaction((db) => db.query('CALL credit()')));
      }),
    );
    expect([warnings(), await outcome()]).toEqual([[], 'succeeded']);
  });
});
