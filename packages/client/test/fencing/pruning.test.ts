/** Runs the statements of docs/reference/fencing.md that prune the fence table. */
import { readFileSync } from 'node:fs';
import { StaleToken, sqlFence } from '@lockd/client/fencing';
import { evaluate, snippetWith } from '@lockd/example-databases/libraries';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type DatabaseName, levelsOf, openDatabase, rowsOf, SERVERS, type Session } from './databases.ts';
import { Shop } from './shop.ts';

const PAGE = readFileSync(new URL('../../../../docs/reference/fencing.md', import.meta.url), 'utf8');

async function prune(name: DatabaseName, pool: Pick<Session, 'query'>): Promise<unknown> {
  if (name === 'SQLite') return pool.query(/In SQLite, the statement is `(.+?)`/.exec(PAGE)?.[1] as string);
  const locks = { schedule: (...args: unknown[]) => (args.at(-1) as () => unknown)() };
  return evaluate(`return ${snippetWith(name === 'PostgreSQL' ? 'SKIP LOCKED' : 'const isOld')}`, { locks, pool });
}

/** Opens a shop whose fence table has these names, last used so many hours ago. */
async function shopWith(name: DatabaseName, ages: Readonly<Record<string, number>>): Promise<Shop> {
  const database = await openDatabase(name);
  const shop = await Shop.open(database);
  onTestFinished(() => shop.close().then(() => database.stop()));
  // Neither the guard nor the job may depend on the session's time zone.
  if (name !== 'SQLite') {
    const zone = name === 'PostgreSQL' ? 'SET TIME ZONE' : 'SET time_zone =';
    await shop.one.query(`${zone} '-11:00'`);
    await shop.two.query(`${zone} '+11:00'`);
  }
  for (const [index, [lock, hours]] of Object.entries(ages).entries()) {
    await shop.store(shop.one, { name: lock, token: 10 + index });
    const earlier = name === 'SQLite' ? `datetime(used_at, '-${hours} hours')` : `used_at - INTERVAL '${hours}' HOUR`;
    await shop.one.query(`UPDATE lockd_fences SET used_at = ${earlier} WHERE token = ${10 + index}`);
  }
  return shop;
}

const namesIn = async ({ two }: Shop) =>
  (await rowsOf(two.query('SELECT name FROM lockd_fences ORDER BY name'))).map(({ name }) => name);

describe.each(['SQLite', ...SERVERS] as const)('the job that prunes the fence table in %s', (name) => {
  const options = name === 'SQLite' ? {} : { tags: 'thorough' };

  test('deletes only rows that are older than 30 days, and the others still reject', options, async () => {
    const shop = await shopWith(name, { "o'ld": 30 * 24 + 1, recent: 30 * 24 - 1, reused: 1000 });
    await shop.store(shop.one, { name: 'reused', token: 20 });
    await prune(name, shop.two);
    expect(await namesIn(shop)).toEqual(['recent', 'reused']);
    await expect(shop.store(shop.one, { name: 'recent', token: 1 })).rejects.toBeInstanceOf(StaleToken);
  });

  if (name === 'SQLite') return;

  test('keeps an old row that a guard is using, and blocks no other guard meanwhile', options, async () => {
    const shop = await shopWith(name, { a: 0, b: 1000, c: 1000, d: 1000 });
    const { one, two, database } = shop;
    await one.begin(levelsOf(name)[1] as string);
    await shop.guard(one, { name: 'c', token: 20 });
    const job = await database.connect();
    const pruned = prune(name, job);
    await expect.poll(() => namesIn(shop)).not.toContain('b');
    for (const lock of ['a', 'b', 'bb']) await shop.store(two, { name: lock, token: 20 });
    await one.query('COMMIT');
    await pruned.finally(() => job.close());
    expect(await namesIn(shop)).toEqual(['a', 'b', 'bb', 'c']);
    const former = sqlFence(database.dialect).guard({ name: 'c', token: 19 }, two.query);
    await expect(former).rejects.toBeInstanceOf(StaleToken);
  });
});
