/**
 * Tests that one team's client never receives a lock name, metadata or identity that belongs only to another team.
 * nodes.test.ts covers `top` and `history`.
 */
import { type NameInfo, REPLY, type SessionList, type WatchResult } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { keyOf } from '../support/http-client.ts';
import { AccessFixture, type Client, kindOf, ROOT } from './access-fixture.ts';

const ENTRIES = {
  team: { use: ['m/', 'latch:'] },
  secret: { use: ['a-secret/', 'z-secret/'] },
  admin: { admin: true },
};

/** The client `both` holds and waits for locks of both teams. */
function setUp() {
  const fixture = new AccessFixture(ENTRIES);
  const [team, both] = [fixture.client('team', 'n2'), fixture.client(ROOT)];
  const other = fixture.client('secret', 'n1', { app: 'secret' });
  for (const name of ['a-secret/1', 'a-secret/2', 'a-secret/3', 'z-secret/1']) other.operate('acquire', name, 0);
  other.operate('acquire', 'a-secret/latch', 60_000, null, { latch: 2 });
  team.operate('acquire', 'm/1', 0);
  both.operate('acquire-all', ['a-secret/4', 'm/2'], 0);
  both.operate('acquire', 'a-secret/5', 0);
  both.operate('acquire', 'a-secret/1', 60_000);
  both.operate('acquire', 'a-secret/latch', 60_000, null, { latch: 2 });
  both.operate('acquire', 'm/1', 60_000);
  return { fixture, team, both, other };
}

function expectNoSecret({ connection }: Client): void {
  expect(JSON.stringify(connection.received)).not.toContain('secret');
}

describe('a credential with a prefix', () => {
  test('a list request omits the locks that the caller may not see before it applies its limit', () => {
    const { team } = setUp();
    const page = (prefix: string, after?: string): string[] =>
      team.result<NameInfo[]>('list', prefix, 1, after).map(({ name }) => name);
    expect([page(''), page('', 'm/1'), page('', 'm/2'), page('a-'), page('latch:')]).toEqual([
      ['m/1'],
      ['m/2'],
      [],
      [],
      [],
    ]);
    expectNoSecret(team);
  });

  test('inspect and watch do not reveal that a holder waits for a lock that the caller may not see', () => {
    const { team, both } = setUp();
    const waits = ({ holders }: NameInfo) => holders[0]?.waitsFor?.map(({ name }) => name);
    expect(waits(both.result('inspect', 'm/2'))).toHaveLength(3);
    expect(waits(team.result('inspect', 'm/2'))).toEqual(['m/1']);
    for (const scope of ['all', 'holder'])
      expect(waits(team.result<WatchResult>('watch', 'm/2', null, scope).state)).toEqual(['m/1']);
    expect(kindOf(team.operate('acquire', 'm/2', 0))).toBe('LOCKD_BUSY');
    expectNoSecret(team);
  });

  test('the session list shows and counts only the locks that the caller may see', () => {
    const { team, both } = setUp();
    expect(team.result<SessionList>('sessions', 10)).toMatchObject({
      total: 2,
      sessions: [
        { session: both.session, held: 1, waiting: 1, locks: [{ name: 'm/2' }] },
        { session: team.session, held: 1, waiting: 0, locks: [{ name: 'm/1' }] },
      ],
    });
    expect(team.result<SessionList>('sessions', 1).sessions).toMatchObject([{ session: both.session }]);
    expectNoSecret(team);
  });

  test('a deadlock error omits the locks in the cycle that the caller may not see', () => {
    const fixture = new AccessFixture(ENTRIES);
    const clients = [fixture.client(ROOT), fixture.client(ROOT), fixture.client('team', 'n2')] as const;
    const held = ['m/2', 'a-secret/1', 'm/1'];
    clients.forEach((client, at) => client.operate('acquire', held[at], 0));
    clients.forEach((client, at) => client.operate('acquire', held[(at + 1) % 3], 60_000, null, { holding: [1] }));
    const waits = clients.toReversed().flatMap(({ session }) => [session, 2]);
    fixture.add(encodeCommand([OP.breakDeadlock, fixture.term, waits]));
    fixture.turn();
    const [error] = clients[2].connection.all('error');
    expect([kindOf(error), error?.[REPLY.error.detail]]).toEqual(['LOCKD_DEADLOCK', { cycle: ['m/2', 'm/1'] }]);
    expectNoSecret(clients[2]);
  });
});

test('two watchers of a lock with different access rights each see only the lock names that they may see', () => {
  const { fixture, team, other } = setUp();
  const root = fixture.client(ROOT, 'n2');
  for (const client of [team, root]) client.request('watch', 'm/2', client.result<WatchResult>('watch', 'm/2').version);
  fixture.client('team').operate('acquire', 'm/2', 60_000);
  expect([team, root].map(({ connection }) => connection.all('result').length)).toEqual([2, 2]);
  expect(JSON.stringify(root.connection.received.at(-1))).toContain('a-secret/1');
  expect(other.connection.isCut).toBe(false);
  expectNoSecret(team);
});

test('the error for a lock that the caller may not access does not reveal whether the lock is in use', () => {
  const { team } = setUp();
  const refusals = (name: string): string =>
    JSON.stringify(
      [
        team.operate('acquire', name, 0),
        team.request('inspect', name),
        team.request('keyed-acquire', [name], keyOf('key'), 0, 1000),
        team.request('keyed-extend', [name], keyOf('key'), 1000),
        team.request('redis-get', name),
      ].map((reply) => reply?.slice(REPLY.error.code)),
    ).replaceAll(name, 'NAME');
  expect(refusals('a-secret/1')).toBe(refusals('a-secret/free'));
});

test('the admin right allows listing and ending every session, but does not reveal lock names', () => {
  const { fixture, both } = setUp();
  const admin = fixture.client('admin');
  expect(admin.result<SessionList>('sessions', 10).total).toBe(4);
  admin.request('end-session', both.session);
  fixture.advance(100);
  expect(admin.connection.all('result').at(-1)?.[REPLY.result.value]).toMatchObject({ held: 2, locks: [] });
  expect(JSON.stringify(admin.connection.received)).not.toMatch(/secret\/|m\//);
});

test('a client can list sessions without locks only if they belong to its own credential', () => {
  const fixture = new AccessFixture(ENTRIES);
  const [team, second] = [fixture.client('team'), fixture.client('team', 'n2'), fixture.client('secret')];
  expect(team.result<SessionList>('sessions', 10).sessions.map(({ session }) => session)).toEqual([
    team.session,
    second.session,
  ]);
});
