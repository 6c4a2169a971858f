import type { LockOrder, LockSearchResult, SessionList } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { AccessFixture, type Client, ROOT } from './access-fixture.ts';

const fixture = new AccessFixture({ billing: { use: 'billing/' } });
const [first, second, third] = [fixture.client(ROOT), fixture.client(ROOT), fixture.client(ROOT)];
const acquire = (client: Client, name: string) => [
  `acquire`,
  client.session,
  ++client.seq,
  client.seq - 1,
  name,
  60_000,
];
first.send(acquire(first, 'search/inventory'), acquire(first, 'billing/Inventory'));
for (let from = 0; from < 6000; from += 1000)
  second.send(...Array.from({ length: 1000 }, (_, at) => acquire(second, `a/${from + at}`)));
third.send(...['a/5999', 'a/5999', 'billing/Inventory'].map((name) => acquire(third, name)));

function search(client: Client, contains: string, order: LockOrder, after: string | null = null): string[] {
  const before = client.connection.all('result').length;
  client.request('list', '', 3, after, { contains, order });
  for (let turn = 0; turn < 5; turn++) fixture.turn();
  const result = client.connection.all('result')[before]?.[2] as LockSearchResult;
  return result.locks.map(({ name }) => name);
}

test('a lock search matches a case-insensitive substring of the name, and is paginated', () => {
  expect(search(first, 'inVentory', 'name')).toEqual(['billing/Inventory', 'search/inventory']);
  expect(search(first, '999', 'name', 'a/3999')).toEqual(['a/4999', 'a/5999', 'a/999']);
});

test('a lock search can sort all locks by their number of waiters, or by how long they have been held', () => {
  expect(search(first, '', 'waiting')).toEqual(['a/5999', 'billing/Inventory', 'a/0']);
  expect(search(first, '', 'age')).toEqual(['search/inventory', 'billing/Inventory', 'a/0']);
  expect(search(first, '999', 'age')).toEqual(['a/999', 'a/1999', 'a/2999']);
});

test.each(['name', 'waiting', 'age'] as const)(
  'a lock search sorted by the field %s omits the locks that the caller may not see',
  (order) => {
    expect(search(fixture.client('billing'), '', order)).toEqual(['billing/Inventory']);
  },
);

test('a request for the session list sorts the sessions before it applies its limit', () => {
  const firstBy = (order: string | null) => first.result<SessionList>('sessions', 1, order).sessions[0]?.session;
  expect([null, 'held', 'waiting', 'age'].map(firstBy)).toEqual(
    [second, second, third, first].map(({ session }) => session),
  );
});
