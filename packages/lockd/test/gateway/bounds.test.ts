import { LIMITS } from '@lockd/client/protocol';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { FixtureConnection, GatewayFixture } from '../support/gateway-fixture.ts';

const upTo = (count: number): number[] => Array.from({ length: count }, (_, position) => position + 1);

/** A client with one session, on the leader. */
function connected() {
  const fixture = new GatewayFixture();
  const client = fixture.connect('n1');
  client.send(['open', 1, 'secret', 15_000, 0, null]);
  fixture.turn();
  const session = client.all('opened')[0]?.[2] as number;
  /** Returns the number, code, outcome and retryable flag of each refusal. */
  const refusals = () => client.all('error').map((error) => [error[2], error[3], error[5], error[6]]);
  return { fixture, client, session, refusals };
}

describe('a refusal at a limit for connections or their requests', () => {
  type Stage = (setting: ReturnType<typeof connected>) => void;
  const { maxRequestsPerConnection, maxConnections } = GATEWAY_LIMITS;
  const tooMany = upTo(maxRequestsPerConnection + 1);
  const open = (id: number) => ['open', id, `nonce ${id}`, 15_000, 0, null];

  test.each<[string, string, Stage]>([
    ['pending reads', 'pending-requests', ({ client }) => client.send(...tooMany.map((id) => ['inspect', id, 'x']))],
    [
      'pending session attaches',
      'pending-requests',
      ({ client }) => client.send(...tooMany.map((id) => ['attach', id, 77, 'guess', id + 1])),
    ],
    ['history requests', 'pending-requests', ({ client }) => client.send(['history', 2, 'x', null, null, 1])],
    [
      'sessions per connection',
      'connection-limit',
      ({ client }) => client.send(...upTo(LIMITS.maxSessionsPerConnection).map(open)),
    ],
    [
      'connections, when an SDK client connects',
      'connection-limit',
      ({ fixture }) => fixture.connect('n1', { isVisitor: true }, { onlyLeader: true }),
    ],
    [
      'connections, when an excess connection opens a session',
      'connection-limit',
      ({ fixture }) => fixture.connect('n1', { isVisitor: true }).send(open(1)),
    ],
    [
      'connections',
      'connection-limit',
      ({ fixture }) => {
        Object.assign(GATEWAY_LIMITS, { maxConnections: 1 });
        onTestFinished(() => void Object.assign(GATEWAY_LIMITS, { maxConnections }));
        expect(new FixtureConnection(fixture.node('n1')).isCut).toBe(true);
      },
    ],
  ])(
    'a node reports a health problem after it has hit a resource limit (the limit for %s)',
    async (_what, code, stage) => {
      const setting = connected();
      const { refusals } = setting.fixture.node('n1').requests;
      expect(refusals.conditions()).toEqual([]);
      stage(setting);
      setting.fixture.turn();
      await Promise.resolve();
      expect(refusals.conditions()).toMatchObject([{ code }]);
    },
  );
});

test('if many connections close at once, a node detaches their sessions over several event loop iterations', () => {
  const fixture = new GatewayFixture(['n1']);
  const perConnection = LIMITS.maxSessionsPerConnection;
  const clients = upTo(10).map(() => fixture.connect('n1'));
  for (const [place, client] of clients.entries())
    client.send(...upTo(perConnection).map((id) => ['open', id, `${place}/${id}`, 15_000, 0, null]));
  fixture.turn();
  const before = fixture.lastIndex;

  for (const client of clients) client.break();

  fixture.node('n1').requests.propose();
  expect(fixture.lastIndex - before).toBeLessThan(GATEWAY_LIMITS.maxDetachesPerTurn + perConnection);
  fixture.turn();
  expect(fixture.lastIndex - before).toBe(10 * perConnection);
});

describe('limits per client', () => {
  test('a connection can open or attach at most 256 sessions', () => {
    const { fixture, client, session, refusals } = connected();
    client.send(...upTo(LIMITS.maxSessionsPerConnection).map((id) => ['open', id + 1, `n${id}`, 15_000, 0, null]));
    fixture.turn();
    expect(client.all('opened')).toHaveLength(LIMITS.maxSessionsPerConnection);
    client.send(['attach', 999, 9999, 'other', 2], ['attach', 1000, session, 'secret', 2]);
    fixture.turn();
    expect(refusals()).toEqual([
      [LIMITS.maxSessionsPerConnection + 1, 'LOCKD_LIMIT', 'not-applied', false],
      [999, 'LOCKD_LIMIT', 'not-applied', false],
    ]);
  });

  test('a node refuses an operation of a session that already has 4,096 unanswered ones', () => {
    const { fixture, client, session, refusals } = connected();
    const { maxUnansweredPerSession } = GATEWAY_LIMITS;
    client.send(...upTo(maxUnansweredPerSession + 1).map((seq) => ['acquire', session, seq, 0, `x${seq}`, 0]));
    // Nothing is applied yet.
    fixture.node('n1').clock.endOneTurn();
    expect(refusals()).toEqual([[maxUnansweredPerSession + 1, 'LOCKD_OVERLOADED', 'not-applied', true]]);
  });

  test('after a session moves to another node, operations that the first node answered do not count toward the limit of pending operations', () => {
    const { fixture, client, session } = connected();
    const last = GATEWAY_LIMITS.maxUnansweredPerSession + 100;
    for (let seq = 1; seq <= last; seq += 500) {
      client.send(...upTo(500).map((step) => ['acquire', session, seq + step - 1, seq - 1, `x${seq + step}`, 0]));
      fixture.turn();
    }
    const sent = client.all('granted').length;
    client.break();
    const other = fixture.connect('n2');
    other.send(['attach', 1, session, 'secret', 2]);
    fixture.turn();
    // The responses to the last operations were lost, so the client resends them.
    other.send(...[sent - 1, sent, sent + 1].map((seq) => ['acquire', session, seq, sent - 2, `x${seq + 1}`, 0]));
    fixture.turn();
    expect(other.all('error')).toEqual([]);
    expect(other.all('granted').map((granted) => granted[2])).toEqual([sent - 1, sent, sent + 1]);
  });

  test('a connection can have at most 1,024 unanswered reads', () => {
    const { fixture, client, refusals } = connected();
    const { maxRequestsPerConnection } = GATEWAY_LIMITS;
    client.send(...upTo(maxRequestsPerConnection + 1).map((id) => ['inspect', id, 'x']));
    fixture.turn();
    expect(refusals()).toEqual([[maxRequestsPerConnection + 1, 'LOCKD_OVERLOADED', 'not-applied', true]]);
  });

  test('a node answers a query for the state of more than 1,000 lock requests with a protocol error', () => {
    const { fixture, client, session, refusals } = connected();
    client.send(['ask', session, upTo(LIMITS.maxHandlesPerAsk)]);
    fixture.turn();
    expect(client.all('requests')[0]?.[2]).toHaveLength(LIMITS.maxHandlesPerAsk);
    client.send(['ask', session, upTo(LIMITS.maxHandlesPerAsk + 1)]);
    expect(refusals()).toEqual([[0, 'LOCKD_PROTOCOL', 'not-applied', false]]);
  });
});

test('a lock with 100,000 shared holders refuses further shared requests that have minHold or lockDelay, and accepts plain ones', () => {
  const { fixture, client, session, refusals } = connected();
  vi.spyOn(fixture.node('n1').table, 'holderCount').mockReturnValue(GATEWAY_LIMITS.maxReservedShares);
  const acquire = (seq: number, options: object) => ['acquire', session, seq, 0, 'x', 0, null, options];
  client.send(
    acquire(1, { mode: 'shared', minHoldMs: 1000 }),
    acquire(2, { mode: 'shared', lockDelayMs: 1000 }),
    acquire(3, { mode: 'shared' }),
  );
  fixture.turn();
  expect(refusals()).toEqual([1, 2].map((seq) => [seq, 'LOCKD_OVERLOADED', 'not-applied', true]));
  expect(client.all('granted').map((granted) => granted[2])).toEqual([3]);
});

test('a node with too many uncommitted entries refuses acquires, and accepts renewals and releases', () => {
  const { fixture, client, session, refusals } = connected();
  client.send(['acquire', session, 1, 0, 'x', 0]);
  fixture.turn();
  fixture.uncommitted = GATEWAY_LIMITS.maxUncommittedEntries + 1;
  fixture.turn();
  client.send(
    ['acquire', session, 2, 1, 'y', 0],
    ['acquire-all', session, 3, 1, ['y', 'z'], 0],
    ['release', session, 4, 1, 1],
    ['renew', session, 7],
  );
  fixture.turn();
  expect(refusals()).toEqual([2, 3].map((seq) => [seq, 'LOCKD_OVERLOADED', 'not-applied', true]));
  expect(fixture.node('n1').table.inspect('x')).toBeUndefined();
  expect(client.all('renewed')).toEqual([['renewed', session, 7]]);
});

test.each([
  ['a full disk', { condition: 'disk-full' }, /^n1 has too little space on its disk/],
  ['too many requests', { uncommitted: GATEWAY_LIMITS.maxUncommittedEntries + 1 }, /^n1 has too many requests/],
] as const)(
  'a node that lacks resources (%s) refuses every kind of acquire with an error that names this cause',
  (_what, state, message) => {
    const { fixture, client, session } = connected();
    Object.assign(fixture, state);
    fixture.turn();
    client.send(
      ['acquire', session, 1, 0, 'x', 0],
      ['acquire-all', session, 2, 0, ['x', 'y'], 0],
      ['redis-acquire', session, 3, 0, ['x'], 'value', 1000],
      ['keyed-acquire', 2, ['x'], 'k'.repeat(16), 0, 1000],
    );
    fixture.turn();
    expect(client.all('error').map((error) => error[4])).toEqual(Array(4).fill(expect.stringMatching(message)));
  },
);
