/** Tests every request type with every access right, over WebSocket and HTTP, at the leader and at a follower. */
import { type ClientMessage, parseClientMessage, type RawMessage } from '@lockd/client/protocol';
import { until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { CALLS } from '../../src/gateway/http/calls.ts';
import { Listener } from '../../src/gateway/listener.ts';
import { type Access, REQUESTS } from '../../src/requests/request-table.ts';
import { HttpClient, keyOf } from '../support/http-client.ts';
import { AccessFixture, accessText, kindOf, messageOf, ROOT, tokenOf } from './access-fixture.ts';

const NAME = 'a/lock';
/** A lock name for which every credential has all rights. */
const FREE = 'free/lock';
const KEY = keyOf('key');

const ENTRIES = {
  nothing: { force: 'free/' },
  see: { see: 'a/', force: 'free/' },
  use: { use: 'a/', force: 'free/' },
  force: { force: ['a/', 'free/'] },
  admin: { admin: true, force: 'free/' },
  neighbor: { force: ['a/lock/', 'A/', 'a.', 'b/', 'free/'] },
};
type Who = keyof typeof ENTRIES | typeof ROOT;
const EVERYONE = [...Object.keys(ENTRIES), ROOT] as Who[];

const ALLOWED: Readonly<Record<Access | 'filtered', readonly Who[]>> = {
  own: EVERYONE,
  filtered: EVERYONE,
  see: ['see', 'use', 'force', ROOT],
  use: ['use', 'force', ROOT],
  force: ['force', ROOT],
  admin: ['admin', ROOT],
};

/**
 * The right that a request needs, and the request's fields after its header (session and sequence number, or ID).
 * leaks.test.ts covers the `filtered` requests.
 */
type Case = readonly [right: keyof typeof ALLOWED, ...fields: unknown[]];

const CASES: Readonly<Record<ClientMessage[0], readonly Case[]>> = {
  hello: [['own']],
  goodbye: [['own']],
  open: [['own', 'another nonce', 5000, 0]],
  attach: [['own', 999_999, 'nonce', 2]],
  renew: [['own', 1]],
  ask: [['own', [1]]],
  acquire: [
    ['use', NAME, 0],
    ['use', NAME, 0, null, { mode: 'shared' }],
    ['use', NAME, 0, null, { permits: 2 }],
    ['use', NAME, 0, null, { latch: 2 }],
    ['use', NAME, 0, null, { onceKey: 'k', steal: false }],
    ['force', NAME, 0, null, { steal: true }],
    ['force', NAME, 1000, null, { steal: true, stealAfterMs: 100 }],
  ],
  'acquire-all': [
    ['use', [NAME, FREE], 0],
    ['use', [FREE, NAME], 0],
  ],
  release: [['own', 1]],
  cancel: [['own', 1]],
  confirm: [['own', 1]],
  downgrade: [['own', 1]],
  upgrade: [['own', 1]],
  extend: [['own', 1, 1000]],
  complete: [['own', 1, 'k', 1000]],
  close: [['own']],
  'set-limit': [['use', NAME, 2]],
  'count-down': [['use', NAME, 'k', 1000]],
  'reset-completion': [['force', NAME, 'k']],
  'reset-latch': [['force', NAME]],
  'revoke-permit': [['force', NAME, 1, 1, 0]],
  unreserve: [['force', NAME]],
  'keyed-acquire': [['use', [FREE, NAME], KEY, 0, 1000]],
  'keyed-extend': [['own', [NAME], KEY, 1000]],
  'keyed-release': [['own', [NAME], KEY]],
  'redis-acquire': [['use', [FREE, NAME], 'value', 1000]],
  'redis-extend': [['use', [FREE, NAME], 'value', null, 1000]],
  'redis-release': [['use', [FREE, NAME], 'value']],
  'redis-delete': [['use', [FREE, NAME]]],
  'redis-get': [['use', NAME]],
  inspect: [['see', NAME]],
  watch: [['see', NAME]],
  unwatch: [['own']],
  history: [['see', NAME, null, null, 10]],
  'search-history': [
    ['see', NAME, null, null, 10, false, true],
    ['filtered', '', null, null, 10, true, false],
  ],
  list: [['filtered', '', 10]],
  sessions: [['filtered', 10]],
  top: [['filtered', '', 'wait', 10]],
  'end-session': [['admin', 999_999]],
  status: [['own']],
  admin: [
    ['admin', 'member-remove', { name: 'n2' }],
    ['admin', 'backup-open'],
    ['admin', 'an unknown operation'],
  ],
};

test('the access control tests have a case for every request type', () => {
  expect(Object.keys(CASES).sort()).toEqual(Object.keys(REQUESTS).sort());
  expect(Object.values(CASES)).not.toContainEqual([]);
});

const ROWS = Object.entries(CASES).flatMap(([type, cases]) =>
  cases.map(([right, ...fields]) => [type as ClientMessage[0], right, fields] as const),
);

describe.each(['n1', 'n2'])('access rights at node %s', (node) => {
  test.each(ROWS)(
    'the WebSocket request type %s is allowed only with the access right "%s" (request fields: %j)',
    async (type, right, fields) => {
      for (const who of EVERYONE) {
        const fixture = new AccessFixture(ENTRIES);
        const client = fixture.client(who, node);
        expect(kindOf(client.operate('acquire', 'free/held', 0, 1000))).toBe('granted');
        const message =
          REQUESTS[type].kind === 'operation'
            ? client.operation(type, ...fields)
            : [type, type === 'hello' ? { version: 1 } : client.session, ...fields];
        expect(parseClientMessage(structuredClone(message) as RawMessage)).toBeDefined();
        const [entries, before] = [fixture.log.length, client.connection.received.length];
        client.send(message);
        await Promise.resolve();
        fixture.turn();
        const replies = client.connection.received.slice(before);
        const refusals = replies
          .map(kindOf)
          .filter((kind) => kind === 'LOCKD_UNAUTHORIZED' || kind === 'LOCKD_INVALID');
        if (ALLOWED[right].includes(who)) {
          expect([who, refusals, replies.length > 0]).toEqual([who, [], type !== 'goodbye' && type !== 'unwatch']);
          continue;
        }
        expect([who, ...replies.map(kindOf)]).toEqual([who, 'LOCKD_UNAUTHORIZED']);
        const lock = right === 'admin' ? '' : ` for lock "${NAME}"`;
        expect(messageOf(replies[0])).toContain(`credential "${who}" lacks the right "${right}"${lock}`);
        expect(fixture.log).toHaveLength(entries);
        expect(kindOf(client.operate('release', 1))).toBe('ok');
      }
    },
  );

  const HTTP_CASES: Readonly<
    Record<string, readonly [Access, number, (http: HttpClient, key: string) => ReturnType<HttpClient['send']>]>
  > = {
    '/v1/acquire': ['use', 200, (http, key) => http.acquire(NAME, key, { mode: 'shared' })],
    '/v1/extend': ['own', 410, (http, key) => http.extend(NAME, key)],
    '/v1/release': ['own', 200, (http, key) => http.release(NAME, key)],
    '/v1/lock': ['see', 200, (http) => http.inspect(NAME)],
  };

  test.each([...CALLS.keys()])(
    'the HTTP endpoint %s serves only authenticated clients that have the required access right',
    async (path) => {
      const [right, status, call] = HTTP_CASES[path] ?? expect.unreachable(`${path} has no case`);
      const http = await serve(new AccessFixture(ENTRIES), node);
      expect((await call(http(undefined), 'anonymous')).status).toBe(401);
      expect((await call(http('unlisted'), 'unlisted')).status).toBe(401);
      for (const who of EVERYONE) {
        const denial = {
          code: 'LOCKD_UNAUTHORIZED',
          message: expect.stringContaining(`"${who}" lacks the right "${right}" for lock "${NAME}"`),
        };
        expect({ who, ...(await call(http(who), who)) }).toMatchObject(
          ALLOWED[right].includes(who) ? { status } : { status: 403, body: denial },
        );
      }
    },
  );
});

async function serve(fixture: AccessFixture, node: string): Promise<(who: string | undefined) => HttpClient> {
  const turning = setInterval(() => fixture.turn(), 1);
  const listener = await Listener.open({
    address: { host: '127.0.0.1', port: 0 },
    what: 'clients',
    maxPayloadBytes: 1024,
    onSocket: (socket) => socket.close(),
    onRequest: (request, response) => fixture.node(node).gateway.http.accept(request, response, {}),
  });
  onTestFinished(() => {
    clearInterval(turning);
    return listener.close();
  });
  const url = `http://127.0.0.1:${listener.address.port}`;
  return (who) =>
    new HttpClient(url, who === undefined ? {} : { headers: { authorization: `Bearer ${tokenOf(who)}` } });
}

describe('after a reload', () => {
  const TEAMS = { a: { use: 'a/' }, b: { use: 'b/' } };

  test('a holder whose rights were removed can still renew, extend, complete and release, but its watch ends', () => {
    const fixture = new AccessFixture(TEAMS);
    const client = fixture.client('a', 'n2');
    client.operate('acquire', NAME, 0, 5000, { onceKey: 'k' });
    client.result('keyed-acquire', ['a/keyed'], KEY, 0, 5000);
    const { version } = client.result<{ version: string }>('watch', NAME);
    expect(client.request('watch', NAME, version)).toBeUndefined();
    fixture.reload({ ...TEAMS, a: {} });
    expect(messageOf(client.connection.received.at(-1))).toContain('lacks the right "see"');
    expect(fixture.node('n2').gateway.underWay()['watches']).toBe(0);
    const replies = [
      ...client.send(['renew', client.session, 1]),
      client.operate('extend', 1, 5000),
      client.operate('complete', 1, 'k', 5000),
      client.operate('release', 1),
      client.request('keyed-acquire', ['a/keyed'], KEY, 0, 5000),
      client.request('keyed-extend', ['a/keyed'], KEY, 5000),
      client.request('keyed-release', ['a/keyed'], KEY),
    ];
    expect(replies.map(kindOf)).toEqual(['renewed', 'ok', 'ok', 'ok', 'result', 'result', 'result']);
    expect(kindOf(client.request('keyed-acquire', ['a/keyed'], KEY, 0, 5000))).toBe('LOCKD_UNAUTHORIZED');
    expect(kindOf(client.operate('acquire', NAME, 0))).toBe('LOCKD_UNAUTHORIZED');
  });

  test.each([
    ['see', '', 'inspect', [NAME]],
    ['admin', true, 'end-session', [999_999]],
  ] as const)(
    'an open connection loses the right "%s" when that right is removed from the access file',
    (right, value, type, fields) => {
      const fixture = new AccessFixture({ a: { [right]: value } });
      const client = fixture.client('a');
      expect(kindOf(client.request(type, ...fields))).toBe('result');
      fixture.reload({ a: {} });
      expect(messageOf(client.request(type, ...fields))).toContain(`lacks the right "${right}"`);
    },
  );

  test('a credential whose rights were removed can still extend and release its Redis adapter lock, but an unauthorized other one cannot', () => {
    const fixture = new AccessFixture(TEAMS);
    const [a, b] = [fixture.client('a'), fixture.client('b')];
    a.operate('redis-acquire', [NAME], '1', 5000);
    fixture.reload({ ...TEAMS, a: {} });
    const replies = [b, a].flatMap((client) => [
      client.operate('redis-extend', [NAME], '1', null, 5000),
      client.operate('redis-release', [NAME], '1'),
    ]);
    expect(replies.map(kindOf)).toEqual(['LOCKD_UNAUTHORIZED', 'LOCKD_UNAUTHORIZED', 'ok', 'ok']);
    expect(fixture.node('n1').table.inspect(NAME)).toBeUndefined();
  });

  test('after its rights were removed, a client that resends an acquire gets the original grant, but cannot reuse the sequence number for another lock', () => {
    const fixture = new AccessFixture(TEAMS);
    const client = fixture.client('a');
    const [granted] = client.send(['acquire', client.session, 1, 0, NAME, 0]);
    fixture.reload({ ...TEAMS, a: {} });
    client.reattach('a', 'n2');
    expect(client.send(['acquire', client.session, 1, 0, NAME, 0])).toEqual([granted]);
    expect(client.send(['acquire', client.session, 1, 0, 'b/lock', 0])).toEqual([granted]);
    client.send(['release', client.session, 3, 1, 1]);
    for (const seq of [1, 2])
      expect(client.send(['acquire', client.session, seq, 0, 'b/lock', 0]).map(kindOf)).toEqual(['LOCKD_UNAUTHORIZED']);
    expect(fixture.node('n1').table.counters().held).toBe(0);
  });

  test('a client that loses its rights while its acquire is in flight, and resends it, gets a retryable error and then the original grant', () => {
    const fixture = new AccessFixture(TEAMS);
    const client = fixture.client('a');
    const acquire = client.operation('acquire', NAME, 0);
    client.connection.send(acquire);
    fixture.accessText = accessText({ a: {} });
    fixture.node('n1').accessFile?.reload();
    expect(client.send(acquire).map(kindOf)).toEqual(['LOCKD_OVERLOADED', 'granted']);
  });

  test('removing a credential from the access file closes only its connections, and its session can reattach with another credential', () => {
    const fixture = new AccessFixture(TEAMS);
    const [a, b, root] = [fixture.client('a', 'n2'), fixture.client('b', 'n2'), fixture.client(ROOT, 'n2')];
    a.operate('acquire', NAME, 0);
    fixture.reload({ b: TEAMS.b, rotated: TEAMS.a });
    expect([a, b, root].map(({ connection }) => connection.isCut)).toEqual([true, false, false]);
    expect(messageOf(a.connection.received.at(-1))).toContain('credential "a" was removed from the access file');
    expect(fixture.node('n1').table.inspect(NAME)?.holders).toMatchObject([{ isDisconnected: true }]);
    a.reattach('rotated', 'n1');
    expect(fixture.node('n1').table.inspect(NAME)?.holders).toMatchObject([{ identity: { credential: 'rotated' } }]);
    expect(kindOf(a.operate('release', 1))).toBe('ok');
  });

  test('a waiting HTTP acquire ends with 401, and gets no lock, when its credential is removed from the access file', async () => {
    const fixture = new AccessFixture(TEAMS);
    const { table } = fixture.node('n1');
    const holder = fixture.client(ROOT);
    holder.operate('acquire', NAME, 0);
    const wait = (await serve(fixture, 'n2'))('a').acquire(NAME, 'key', { waitMs: 60_000 });
    await until('the waiter', () => table.inspect(NAME)?.waiterCount === 1);
    fixture.reload({ b: TEAMS.b });
    expect(await wait).toMatchObject({ status: 401, body: { outcome: 'unknown' } });
    holder.operate('release', 1);
    expect(table.inspect(NAME)?.holderCount).toBe(0);
  });
});

describe('a lock of the Redis adapter', () => {
  const SHARING = { a: { use: 'a/' }, b: { use: 'a/', force: 'free/' }, oncall: { force: '' } };
  const deletions = (fixture: AccessFixture): string[] =>
    fixture.node('n2').lines.filter((line) => line.includes('deletes'));

  test.each(['a', ROOT])(
    'a Redis adapter lock of the credential "%s" cannot be deleted, nor its value read, by another credential that has only the "use" right',
    (owner) => {
      const fixture = new AccessFixture(SHARING);
      const [b, sibling] = [fixture.client('b', 'n2'), fixture.client(owner, 'n2')];
      fixture.client(owner).operate('redis-acquire', [NAME], 'secret', 5000);
      b.operate('redis-acquire', [FREE], 'own', 5000);
      const refusal = b.operate('redis-delete', [FREE, NAME]);
      expect(kindOf(refusal)).toBe('LOCKD_UNAUTHORIZED');
      expect(messageOf(refusal)).toMatch(/credential "b" did not acquire lock "a\/lock": .* "force"/);
      expect([FREE, NAME].map((name) => b.result('redis-get', name))).toMatchObject([
        { value: 'own' },
        { value: null },
      ]);
      expect(sibling.result('redis-get', NAME)).toMatchObject({ value: 'secret' });
      expect(sibling.operate('redis-delete', [NAME])?.[3]).toEqual({ count: 1 });
      expect(b.operate('redis-delete', [FREE, NAME])?.[3]).toEqual({ count: 1 });
      expect(deletions(fixture)).toEqual([]);
    },
  );

  test('another credential cannot delete a Redis adapter lock through a follower that has not applied the acquire yet', () => {
    const fixture = new AccessFixture(SHARING);
    const [a, b] = [fixture.client('a'), fixture.client('b', 'n2')];
    a.connection.send(a.operation('redis-acquire', [NAME], 'secret', 5000));
    expect(kindOf(b.operate('redis-delete', [NAME]))).toBe('LOCKD_UNAUTHORIZED');
    expect(fixture.node('n1').table.redisEntry(NAME)).toMatchObject({ value: 'secret' });
  });

  test.each(['oncall', ROOT])(
    'the privileged credential %s can delete another credential’s Redis adapter lock, which writes an audit line',
    (who) => {
      const fixture = new AccessFixture(SHARING);
      fixture.client('a').operate('redis-acquire', [NAME], 'secret', 5000);
      expect(fixture.client(who, 'n2').operate('redis-delete', [NAME])?.[3]).toEqual({ count: 1 });
      expect(deletions(fixture)).toEqual([
        expect.stringMatching(/of another credential lock=a\/lock .*address=10.0.0.9/),
      ]);
    },
  );

  test('another credential can extend and release a Redis adapter lock if it knows the lock’s value', () => {
    const fixture = new AccessFixture(SHARING);
    const b = fixture.client('b');
    fixture.client('a').operate('redis-acquire', [NAME], 'secret', 5000);
    expect(b.operate('redis-extend', [NAME], 'secret', null, 5000)?.[3]).toEqual({ count: 1 });
    expect(b.operate('redis-release', [NAME], 'secret')?.[3]).toEqual({ count: 1 });
  });
});

describe('authentication', () => {
  const fixture = new AccessFixture({
    a: { use: 'a/' },
    oncall: { certificate: 'O = Example, CN = oncall', admin: true },
  });
  const ONCALL = { certificate: 'CN=oncall, O=Example' };

  test.each([
    ['no auth token', {}, null, /requires an auth token/],
    ['an unlisted certificate', { certificate: 'CN=oncall' }, null, /does not list the certificate "CN=oncall"/],
    ['a listed certificate and a wrong auth token', ONCALL, 'wrong', /does not accept/],
    ['a listed certificate from a foreign page', { ...ONCALL, isForeignPage: true }, null, /--allow-origin/],
  ])(
    'a node with an access file refuses a client without a valid credential (one with %s)',
    (_, arrival, credentials, message) => {
      const connection = fixture.connect('n1', arrival, { credentials });
      expect(messageOf(connection.received[0])).toMatch(message);
      expect(connection.isCut).toBe(true);
    },
  );

  test.each([
    [null, 'result'],
    [` ${tokenOf('a')}\n`, 'LOCKD_UNAUTHORIZED'],
  ])(
    'an admin request with an admin certificate is authorized by its auth token, which takes precedence (token %j, result: %s)',
    (credentials, kind) => {
      const connection = fixture.connect('n1', ONCALL, { credentials });
      connection.send(['admin', 1, 'member-list', {}]);
      fixture.turn();
      expect(connection.received.map(kindOf)).toEqual(['welcome', kind]);
    },
  );

  test('an auth token that is both in the access file and in --client-token keeps all rights, and causes a warning', () => {
    const both = new AccessFixture({ [ROOT]: { see: 'a/' } });
    expect(kindOf(both.client(ROOT).operate('acquire', 'b', 0))).toBe('granted');
    expect(both.node('n1').lines).toEqual([
      expect.stringMatching(/WARN .*keeps all rights, because it is also client-token/),
    ]);
  });
});

describe.each([
  ['app', false],
  ['force', true],
  ['admin', true],
  [ROOT, true],
])('the credential %s with the client name of the CLI', (who, isOperator) => {
  const entries = { app: { use: '' }, force: { force: 'a/' }, admin: { admin: true } };
  const hello = { credentials: tokenOf(who), client: 'lockd-cli', onlyLeader: true };
  const open = ['open', 1, 'nonce', 15_000, 0, null] as const;

  test(`a client that identifies as the CLI ${isOperator ? 'may' : 'may not'} exceed the connection limit with the credential ${who}`, () => {
    const connection = new AccessFixture(entries).connect('n1', { isVisitor: true }, hello);
    expect(connection.received.map(kindOf)).toEqual([isOperator ? 'welcome' : 'LOCKD_OVERLOADED']);
  });

  test(`a client that identifies as the CLI ${isOperator ? 'may' : 'may not'} use the memory reserve with the credential ${who}`, () => {
    const fixture = new AccessFixture(entries);
    fixture.budgets.set('n1', 100_000);
    fixture.elect('n1');
    const greedy = fixture.client('app');
    for (const options of [{ metadata: { note: 'x'.repeat(1000) } }, null])
      while (greedy.seq < 1000 && kindOf(greedy.operate('acquire', `${greedy.seq}`, 0, null, options)) === 'granted');
    const connection = fixture.connect('n1', {}, hello);
    connection.send(open);
    fixture.turn();
    expect(connection.received.map(kindOf)).toEqual(['welcome', isOperator ? 'opened' : 'LOCKD_OVERLOADED']);
  });
});

describe('the audit log', () => {
  test('the audit log records the credential and reason of every forced and admin operation, even while applications flood it with steals', () => {
    const fixture = new AccessFixture({
      app: { force: 'a/' },
      other: { force: 'b/' },
      oncall: { force: '', admin: true },
    });
    const { lines } = fixture.node('n1');
    const [app, other, oncall] = [fixture.client('app'), fixture.client('other'), fixture.client('oncall')];
    const steals = (client: typeof app, prefix: string, count: number): void =>
      void client.send(
        ...Array.from({ length: count }, (_, at) =>
          client.operation('acquire', `${prefix}${at}`, 0, null, { steal: true }),
        ),
      );
    steals(app, 'a/', 150);
    steals(app, 'b/', 150);
    expect(lines.filter((line) => line.includes('steals'))).toHaveLength(100);
    expect(lines.filter((line) => line.includes('denies'))).toHaveLength(10);
    lines.length = 0;
    steals(other, 'b/', 1);
    steals(oncall, 'a/', 150);
    expect(lines.splice(0)).toHaveLength(151);

    const metadata = { reason: 'why' };
    oncall.operate('acquire', 'b/0', 0, null, { steal: true, metadata });
    oncall.operate('unreserve', NAME, metadata);
    oncall.operate('reset-completion', NAME, 'k', metadata);
    oncall.operate('reset-latch', NAME, metadata);
    oncall.operate('revoke-permit', NAME, 1, 1, 0, metadata);
    oncall.request('end-session', app.session, metadata);
    const changes = [
      'member-add',
      'member-promote',
      'member-remove',
      'transfer-leader',
      'finish-upgrade',
      'backup-open',
      'make-snapshot',
    ];
    for (const op of changes) oncall.request('admin', op, metadata);
    expect(lines.filter((line) => !line.includes('found nothing'))).toEqual(
      Array(6 + changes.length).fill(expect.stringMatching(/ credential=oncall .*address=10.0.0.9 .*reason=why/)),
    );
  });
});
