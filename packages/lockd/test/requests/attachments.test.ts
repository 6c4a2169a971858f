import { EventEmitter } from 'node:events';
import { jsonCodec, withGrace } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';
import { describe, expect, test, vi } from 'vitest';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import type { FrameSocket } from '../../src/support/frame-socket.ts';
import { type FixtureConnection, GatewayFixture } from '../support/gateway-fixture.ts';

const TTL_MS = 15_000;

/** Opens a session with this nonce, and returns its ID. */
function open(
  fixture: GatewayFixture,
  connection: FixtureConnection,
  nonce: string,
  options: object | null = null,
): number {
  connection.send(['open', 1, nonce, TTL_MS, 0, options]);
  fixture.turn();
  return (connection.all('opened').at(-1) as readonly ['opened', number, number, number])[2];
}

/** Reads the detached flag, which is the ninth field of the session's record. */
function isDetached(fixture: GatewayFixture, nonce: string): boolean {
  const lines = fixture.node('n1').table.describe();
  const line = lines.find((text) => text.includes(`"${nonce}"`)) as string;
  return (JSON.parse(line) as unknown[])[8] === 1;
}

describe('attaching and detaching sessions', () => {
  test('a client that has reopened its session on a second connection is asked to reattach when its first connection closes', () => {
    const fixture = new GatewayFixture();
    const first = fixture.connect('n1');
    const session = open(fixture, first, 'secret');
    // As if the response were lost, the client repeats the open request at another node, and waits for a lock there.
    const other = fixture.connect('n2');
    const blocker = fixture.connect('n2');
    expect(open(fixture, other, 'secret')).toBe(session);
    const holder = open(fixture, blocker, 'holder');
    blocker.send(['acquire', holder, 1, 0, 'x', 0, null, null]);
    fixture.turn();
    other.send(['acquire', session, 1, 0, 'x', 5000, null, null]);
    fixture.turn();
    expect(other.all('waiting')).toHaveLength(1);
    // The first node now detects that its connection has closed.
    first.break();
    fixture.turn();
    expect(other.all('reattach')).toEqual([['reattach', session]]);
    other.send(['attach', 2, session, 'secret', 2]);
    fixture.turn();
    blocker.send(['release', holder, 2, 1, 1]);
    fixture.turn();
    expect(other.all('granted')).toHaveLength(1);
  });

  test('a request to open a session that is repeated during an election succeeds, although the first attempt timed out', () => {
    const fixture = new GatewayFixture();
    const [first, second] = [fixture.connect('n2'), fixture.connect('n2')];
    const { clock } = fixture.node('n2');
    fixture.elect(undefined);
    first.send(['open', 1, 'secret', TTL_MS, 0, null]);
    fixture.turn();
    clock.advance(300);
    first.break();
    second.send(['open', 7, 'secret', TTL_MS, 0, null]);
    fixture.turn();
    // The first attempt's wait for a leader times out.
    clock.advance(300);
    fixture.elect('n1');
    fixture.turn();
    expect(second.all('opened')).toEqual([['opened', 7, expect.any(Number), TTL_MS]]);
  });

  test('a session is marked as disconnected if its connection closes after an attempt to reattach has timed out', () => {
    const fixture = new GatewayFixture();
    const connection = fixture.connect('n2');
    const session = open(fixture, connection, 'secret');
    // The leader stays unreachable until the attach request has timed out.
    fixture.isCut = true;
    connection.send(['attach', 2, session, 'secret', 2]);
    fixture.turn();
    fixture.node('n2').clock.advance(1000);
    connection.break();
    fixture.isCut = false;
    fixture.elect('n1');
    fixture.turn();
    expect(isDetached(fixture, 'secret')).toBe(true);
  });

  test('a session is marked as disconnected if its connection closes during a reattach while the leader is unreachable', () => {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n2');
    const session = open(fixture, client, 'secret');
    fixture.isCut = true;
    client.send(['attach', 2, session, 'secret', 2]);
    client.break();
    fixture.turn();
    // Longer than any command waits for a leader.
    fixture.node('n2').clock.advance(1000);
    fixture.isCut = false;
    fixture.elect('n1');
    fixture.turn();
    expect(isDetached(fixture, 'secret')).toBe(true);
  });

  test('a session is marked as disconnected if its connection closes after one reattach was committed and a second one was lost', () => {
    const fixture = new GatewayFixture();
    const session = open(fixture, fixture.connect('n1'), 'secret');
    const client = fixture.connect('n2');
    client.send(['attach', 2, session, 'secret', 2]);
    // The attach is in the log, but not applied at the client's node when the leader is re-elected. The next attach
    // never reaches the leader.
    fixture.node('n2').clock.endTurn();
    fixture.node('n1').turn();
    fixture.elect('n1');
    fixture.isCut = true;
    client.send(['attach', 3, session, 'secret', 3]);
    fixture.node('n2').clock.endTurn();
    fixture.node('n2').clock.advance(1000);
    fixture.isCut = false;
    client.break();
    fixture.turn();
    expect(fixture.node('n1').table.epochOf(session)).toBe(2);
    expect(isDetached(fixture, 'secret')).toBe(true);
  });

  test('a queued request to open a session is dropped when its connection closes, so that it cannot reattach the session later', () => {
    const fixture = new GatewayFixture();
    const follower = fixture.node('n2');
    const first = fixture.connect('n2');
    follower.requests.onStatus({ ...follower.status(), leader: undefined });
    first.send(['open', 1, 'secret', TTL_MS, 0, null]);
    fixture.turn();
    first.break();
    const second = fixture.connect('n1');
    open(fixture, second, 'secret');
    second.break();
    fixture.turn();
    follower.requests.onStatus(follower.status());
    fixture.turn();
    expect(isDetached(fixture, 'secret')).toBe(true);
  });

  /** Returns a client of a follower, with a session that has releaseOnDisconnect. */
  function bound() {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n2');
    client.send(['open', 1, 'secret', TTL_MS, 0, { releaseOnDisconnect: true }]);
    fixture.turn();
    const session = client.all('opened')[0]?.[2] as number;
    return { fixture, client, leader: fixture.node('n1'), follower: fixture.node('n2'), session };
  }

  test('a follower resends a client’s disconnect to the leader if the peer connection closes meanwhile', () => {
    const { fixture, client, leader, follower, session } = bound();
    const lost = vi.spyOn(leader.requests, 'onPayload').mockImplementation(() => {});
    client.break();
    fixture.turn();
    lost.mockRestore();
    follower.requests.onPeerDown('n1' as NodeId);
    follower.requests.onPeerUp();
    fixture.turn();
    expect(leader.table.isAlive(session)).toBe(false);
  });

  test('a follower resends a client’s disconnect that the leader refused during a leadership transfer that was then aborted', () => {
    const { fixture, client, leader, follower, session } = bound();
    const propose = fixture.propose.bind(fixture);
    fixture.propose = () => ({ type: 'refused', reason: 'transferring', leader: undefined });
    client.break();
    fixture.turn();
    fixture.propose = propose;
    follower.clock.advance(GATEWAY_LIMITS.refusedPauseMs);
    fixture.turn();
    expect(leader.table.isAlive(session)).toBe(false);
  });

  test('a client whose retried acquire may have been lost in a leader change is asked to reattach its session', () => {
    const fixture = new GatewayFixture();
    const connection = fixture.connect('n2');
    const session = open(fixture, connection, 'secret');
    const acquire = ['acquire', session, 1, 0, 'x', 0, null, null] as const;
    // The leader is unreachable for longer than an operation waits for it.
    fixture.isCut = true;
    connection.send(acquire);
    fixture.turn();
    fixture.node('n2').clock.advance(1000);
    fixture.turn();
    expect(connection.all('error').map((message) => message[3])).toEqual(['LOCKD_NO_QUORUM']);
    fixture.isCut = false;
    connection.send(acquire);
    fixture.node('n2').clock.endTurn();
    fixture.elect('n1');
    fixture.node('n2').turn();
    expect(connection.all('reattach')).toEqual([['reattach', session]]);
  });

  test('a follower that still forwards to a deposed leader asks its clients to reattach their sessions only at a limited rate', () => {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n2');
    const session = open(fixture, client, 'secret');
    // The leader steps down because its disk has stalled. The others detect that only after an election timeout.
    const leader = fixture.node('n1');
    leader.requests.onStatus({ ...leader.status(), role: 'follower', leader: undefined });
    client.send(['acquire', session, 1, 0, 'x', 5000, null, null]);
    let epoch = 1;
    for (let ms = 0; ms < 400; ms++) {
      fixture.turn();
      fixture.node('n2').clock.advance(1);
      if (client.all('reattach').length >= epoch) client.send(['attach', ++epoch, session, 'secret', epoch]);
    }
    expect(epoch).toBeGreaterThan(1);
    expect(epoch).toBeLessThan(12);
  });

  test('a session can be opened with a nonce that contains a lone surrogate', () => {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n2');
    expect(open(fixture, client, 'half a pair: \ud800')).toBeGreaterThan(0);
  });

  test('a node raises a session TTL that is too short, and refuses one that is too long', () => {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n1');
    client.send(['open', 1, 'short', 1, 0, null], ['open', 2, 'long', 24 * 3600 * 1000 + 1, 0, null]);
    fixture.turn();
    expect(client.all('opened').map(([, id, , ttlMs]) => [id, ttlMs])).toEqual([[1, 2000]]);
    expect(client.all('error').map((error) => error.slice(1, 4))).toEqual([[0, 2, 'LOCKD_INVALID']]);
  });

  test('a node refuses session attach requests beyond the limit of unanswered requests per connection', () => {
    const fixture = new GatewayFixture();
    const connection = fixture.connect('n1');
    const { maxRequestsPerConnection } = GATEWAY_LIMITS;
    const many = Array.from({ length: maxRequestsPerConnection + 10 }, (_, i) => ['attach', i + 1, 77, 'guess', i + 2]);
    connection.send(...many);
    fixture.turn();
    const refused = connection.all('error').map((message) => message[3]);
    expect(refused.filter((code) => code === 'LOCKD_LIMIT')).toHaveLength(10);
    expect(refused.filter((code) => code === 'LOCKD_SESSION_EXPIRED')).toHaveLength(maxRequestsPerConnection);
    // Answered attaches no longer count toward the limit.
    connection.send(['attach', 5000, 77, 'guess', 5000]);
    fixture.turn();
    expect(connection.all('error').at(-1)?.[3]).toBe('LOCKD_SESSION_EXPIRED');
  });
});

test('a node whose disk is almost full refuses acquires, and accepts releases', () => {
  const fixture = new GatewayFixture();
  const connection = fixture.connect('n1');
  const session = open(fixture, connection, 'secret');
  connection.send(['acquire', session, 1, 0, 'x', 0, null, null]);
  fixture.turn();
  fixture.condition = 'disk-full';
  fixture.turn();
  connection.send(['release', session, 2, 1, 1], ['acquire', session, 3, 1, 'x', 0, null, null]);
  fixture.turn();
  expect(connection.all('ok').map((message) => message[2])).toEqual([2]);
  expect(connection.all('error').map((message) => message.slice(2, 4))).toEqual([[3, 'LOCKD_OVERLOADED']]);
});

test('a node with a full disk repeats the response to an applied acquire, and refuses a new one', () => {
  const fixture = new GatewayFixture();
  const before = fixture.connect('n1');
  const session = open(fixture, before, 'secret');
  before.send(['acquire', session, 1, 0, 'x', 0, null, null]);
  fixture.turn();
  fixture.condition = 'disk-full';
  fixture.turn();
  // As if the answer had been lost with the connection.
  const after = fixture.connect('n1');
  after.send(['attach', 9, session, 'secret', 2]);
  fixture.turn();
  after.send(['acquire', session, 1, 0, 'x', 0, null, null], ['acquire', session, 2, 0, 'y', 0, null, null]);
  fixture.turn();
  expect(after.all('granted').map((message) => message[2])).toEqual([1]);
  expect(after.all('error').map((message) => message.slice(2, 4))).toEqual([[2, 'LOCKD_OVERLOADED']]);
});

test('a leader whose disk is full refuses a new session with an error that names the lack of space', () => {
  const fixture = new GatewayFixture();
  const client = fixture.connect('n1');
  fixture.condition = 'disk-full';
  const propose = fixture.propose.bind(fixture);
  fixture.propose = () => ({ type: 'refused', reason: 'overloaded', leader: undefined });
  client.send(['open', 1, 'secret', TTL_MS, 0, null]);
  fixture.turn();
  client.send(['open', 2, 'secret', TTL_MS, 0, null]);
  fixture.turn();
  expect(client.all('error').map((message) => message.slice(2, 5))).toEqual([
    [2, 'LOCKD_OVERLOADED', expect.stringMatching(/too little space/)],
  ]);
  fixture.propose = propose;
  fixture.turn();
  expect(client.all('opened')).toHaveLength(1);
});

describe('a refused connection', () => {
  test('a refused WebSocket that emits an error while it is closing does not crash the node', () => {
    const { gateway } = new GatewayFixture().node('n1');
    gateway.stop('stopping');
    const closed: (number | undefined)[] = [];
    const socket = Object.assign(new EventEmitter(), { close: (code?: number) => closed.push(code) });
    gateway.accept(socket as unknown as FrameSocket, jsonCodec);
    expect(closed).toEqual([1013]);
    // `ws` emits this for an invalid frame. Without a listener, the emit throws.
    expect(() => socket.emit('error', new Error('Invalid WebSocket frame'))).not.toThrow();
  });
});

test('a node processes a large client frame over several event loop iterations, and later frames wait for it', () => {
  const fixture = new GatewayFixture();
  const client = fixture.connect('n1');
  const { clock } = fixture.node('n1');
  // Each clock reading advances time by a millisecond.
  let nowMs = clock.nowMs();
  clock.nowMs = () => nowMs++;
  const ids = Array.from({ length: 1000 }, (_, position) => position + 1);
  client.send(...ids.map((id) => ['status', id]));
  client.send(['status', 1001]);
  clock.endOneTurn();
  expect(client.all('result').length).toBeLessThan(500);
  clock.endTurn();
  expect(client.all('result').map(([, id]) => id)).toEqual([...ids, 1001]);
});

test('a session is marked as disconnected if its connection closes while it attaches to a follower that does not know the session yet', () => {
  const fixture = new GatewayFixture();
  const [first, second] = [fixture.connect('n1'), fixture.connect('n2')];
  first.send(['open', 1, 'secret', TTL_MS, 0, null]);
  fixture.node('n1').turn();
  const session = first.all('opened')[0]?.[2] as number;
  second.send(['attach', 2, session, 'secret', 2]);
  second.break();
  fixture.turn();
  const { table } = fixture.node('n1');
  expect(table.epochOf(session)).toBe(2);
  const line = table.describe().find((text) => text.includes('"secret"'));
  // The ninth field of the record is the detached flag.
  expect((JSON.parse(line as string) as unknown[])[8]).toBe(1);
});

test.each(['before', 'after'])(
  'a session is marked as disconnected if its client disconnects while resuming it, and the leader changes %s that disconnect',
  (when) => {
    const fixture = new GatewayFixture();
    const [first, second] = [fixture.connect('n1'), fixture.connect('n2')];
    first.send(['open', 1, 'secret', TTL_MS, 0, null]);
    fixture.node('n1').turn();
    const session = first.all('opened')[0]?.[2] as number;
    second.send(['attach', 2, session, 'secret', 2]);
    fixture.node('n2').clock.endTurn();
    fixture.node('n1').clock.endTurn();
    if (when === 'after') second.break();
    fixture.elect('n2');
    if (when === 'before') second.break();
    fixture.turn();
    const { table } = fixture.node('n1');
    expect(table.epochOf(session)).toBe(2);
    const line = table.describe().find((text) => text.includes('"secret"'));
    expect((JSON.parse(line as string) as unknown[])[8]).toBe(1);
  },
);

test('if the log entry for a client’s disconnect is lost in a leader change, it is proposed again and releaseOnDisconnect frees the locks', () => {
  const fixture = new GatewayFixture();
  const client = fixture.connect('n1');
  const session = open(fixture, client, 'secret', { releaseOnDisconnect: true });
  client.send(['acquire', session, 1, 0, 'x', 0, null, null]);
  fixture.turn();
  const { table } = fixture.node('n1');
  expect(table.inspect('x')?.holders).toHaveLength(1);
  const kept = fixture.log.length;
  client.break();
  fixture.node('n1').clock.endTurn();
  expect(fixture.log.length).toBeGreaterThan(kept);
  fixture.log.length = kept;
  fixture.elect('n2');
  fixture.turn();
  expect(table.inspect('x')).toBeUndefined();
});

describe('a client without the nonce of a session', () => {
  /**
   * Opens a session that holds the lock `x` with handle 1, and connects a second client without the session's nonce.
   */
  function held(options: object | null = null) {
    const fixture = new GatewayFixture();
    const owner = fixture.connect('n1');
    owner.send(['open', 1, 'secret', TTL_MS, 0, options]);
    fixture.turn();
    const session = owner.all('opened')[0]?.[2] as number;
    owner.send(['acquire', session, 1, 0, 'x', 0, null, null]);
    fixture.turn();
    return {
      fixture,
      session,
      thief: fixture.connect('n2'),
      holders: () => fixture.node('n1').table.inspect('x')?.holders.length,
    };
  }

  test('a client without a session’s secret nonce cannot release its locks by pipelining the release behind a refused attach (guarantee 3)', () => {
    const { fixture, session, thief, holders } = held();
    thief.send(['attach', 2, session, 'guessed', 1], ['release', session, 2, 0, 1]);
    fixture.turn();
    expect(thief.all('error').map((error) => error[3])).toEqual(['LOCKD_UNAUTHORIZED', 'LOCKD_SESSION_EXPIRED']);
    expect(holders()).toBe(1);
  });

  test('a client without a session’s secret nonce cannot end a releaseOnDisconnect session by attaching and disconnecting', () => {
    const { fixture, session, thief, holders } = held({ releaseOnDisconnect: true });
    thief.send(['attach', 2, session, 'guessed', 1]);
    thief.break();
    fixture.turn();
    expect(holders()).toBe(1);
  });

  test('a client without a session’s secret nonce cannot release its locks through a follower that does not know the session yet (guarantee 3)', () => {
    const fixture = new GatewayFixture();
    const [owner, thief] = [fixture.connect('n1'), fixture.connect('n2')];
    owner.send(['open', 1, 'secret', TTL_MS, 0, { releaseOnDisconnect: true }]);
    fixture.node('n1').turn();
    const session = owner.all('opened')[0]?.[2] as number;
    owner.send(['acquire', session, 1, 0, 'x', 0, null, null]);
    fixture.node('n1').turn();
    thief.send(['attach', 2, session, 'guessed', 1], ['release', session, 2, 0, 1]);
    thief.break();
    fixture.turn();
    const { table } = fixture.node('n1');
    expect(table.isAlive(session)).toBe(true);
    expect(table.inspect('x')?.holders).toHaveLength(1);
  });

  test('a client without a session’s secret nonce cannot renew the session', () => {
    const { fixture, session, thief } = held();
    const { table, clock } = fixture.node('n1');
    clock.advance(withGrace(TTL_MS) - 1);
    thief.send(['attach', 2, session, 'guessed', 1], ['renew', session, 1]);
    fixture.turn();
    expect(table.isAlive(session)).toBe(true);
    clock.advance(1);
    fixture.turn();
    expect(table.isAlive(session)).toBe(false);
  });
});

test('a node keeps no pending requests after a connection closes that tried to attach an already closed session', () => {
  const fixture = new GatewayFixture();
  const { gateway, requests } = fixture.node('n2');
  const first = fixture.connect('n2');
  first.send(['open', 1, 'secret', 15_000, 0, null]);
  fixture.turn();
  const session = first.all('opened')[0]?.[2] as number;
  first.send(['close', session, 1, 0]);
  fixture.turn();
  const second = fixture.connect('n2');
  second.send(['attach', 1, session, 'secret', 2]);
  requests.sessions.notifyPossibleLoss();
  fixture.turn();
  second.break();
  fixture.turn();
  expect(Object.entries(gateway.underWay()).filter(([, count]) => count !== 0)).toEqual([]);
});
