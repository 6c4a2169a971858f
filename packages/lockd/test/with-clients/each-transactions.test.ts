import { EventEmitter } from 'node:events';
import { sqlFence } from '@lockd/client/fencing';
import { describe, expect, test } from 'vitest';
import { id, ignore, like, start } from './each-fixture.ts';

const lock = { name: 'accounts', token: 7 };
const rows = [{ token: '7', txid: '1' }];
const IN_TRANSACTION = 1;

describe.each([
  ['postgresql', () => ({ rows })],
  ['mysql', (sql: string) => [sql.startsWith('SELECT') ? rows : { serverStatus: IN_TRANSACTION, affectedRows: 1 }]],
] as const)('a fence.transaction in %s', (dialect, respond) => {
  const query = async (given: string | { sql: string }) => respond(typeof given === 'string' ? given : given.sql);
  const borrow = async () => Object.assign(new EventEmitter(), { query, release: ignore });
  const pool = { totalCount: 0, connect: borrow, getConnection: borrow };
  const transaction = (work: (db: { query: typeof query }) => unknown) =>
    sqlFence(dialect).transaction(pool, lock, work);

  test('around `each` warns once if items use it, also under a further lock', async () => {
    const { warnings, outcome } = await start(({ each }, { locks }) =>
      transaction((db) => each('credit', [1, 2], { id }, () => locks.withLock('x', () => db.query('CALL credit()')))),
    );
    const warning = /^LOCKD_INVALID the item "job\/each\/credit\/1" uses a transaction that began outside it/;
    expect([warnings(), await outcome()]).toEqual([like(warning), 'succeeded']);
  });

  test('does not warn if the list uses it, and each item its own', async () => {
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
