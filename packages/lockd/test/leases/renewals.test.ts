import type { ReadRound } from '@lockd/raft';
import { describe, expect, test } from 'vitest';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { GatewayFixture } from '../support/gateway-fixture.ts';

test('a session renewal that is forwarded to a new leader is acknowledged once that leader has applied its first entry', () => {
  const fixture = new GatewayFixture();
  const client = fixture.connect('n2');
  client.send(['open', 1, 'secret', 15_000, 0, null]);
  fixture.turn();
  const session = client.all('opened')[0]?.[2] as number;
  const [leader, follower] = [fixture.node('n1'), fixture.node('n2')];
  // The follower already follows the new leader, which has not applied the first entry of its term yet.
  fixture.term++;
  leader.follow({ isReady: false });
  follower.follow();
  client.send(['renew', session, 1]);
  fixture.turn();
  expect(client.all('renewed')).toEqual([]);
  leader.follow();
  fixture.turn();
  expect(client.all('renewed')).toEqual([['renewed', session, 1]]);
});

test('a heartbeat round that began before a renewal arrived does not confirm it (guarantee 6)', () => {
  const fixture = new GatewayFixture();
  const client = fixture.connect('n1');
  client.send(['open', 1, 'secret', 15_000, 0, null]);
  fixture.turn();
  const { clock, requests, gateway } = fixture.node('n1');
  const earlier = fixture.round++;
  client.send(['renew', client.all('opened')[0]?.[2], 1]);
  clock.endTurn();
  const acknowledgedAfter = (round: number): number => {
    requests.onReadsConfirmed(round as ReadRound);
    gateway.flush();
    return client.all('renewed').length;
  };
  expect([earlier, fixture.round].map(acknowledgedAfter)).toEqual([0, 1]);
});

test.each([
  ['recent', 3000, 1],
  ['stale', 4000, 0],
])(
  'after a partition, a follower resends only recent session renewals (renewal: %s, age: %i ms, times sent: %i) (guarantee 6)',
  (_of, cutMs, times) => {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n2');
    client.send(['open', 1, 'secret', 15_000, 0, null]);
    fixture.turn();
    const session = client.all('opened')[0]?.[2] as number;
    const [leader, follower] = [fixture.node('n1'), fixture.node('n2')];
    const arrived: number[] = [];
    const { leases } = leader;
    const renewalArrived = leases.renewalArrived.bind(leases);
    leases.renewalArrived = (...args) => {
      arrived.push(args[0]);
      return renewalArrived(...args);
    };
    fixture.isCut = true;
    client.send(['renew', session, 1]);
    fixture.turn();
    for (const { clock } of [leader, follower]) clock.advance(cutMs);
    fixture.isCut = false;
    follower.requests.onPeerUp();
    fixture.turn();
    expect(arrived).toEqual(Array(times).fill(session));
  },
);

describe('a follower that lags', () => {
  function open(fixture: GatewayFixture, node: string) {
    const connection = fixture.connect(node);
    connection.send(['open', 1, `secret of ${node}`, 15_000, 0, null]);
    fixture.turn();
    const session = connection.all('opened')[0]?.[2] as number;
    let seq = 0;
    const operate = (type: string, ...fields: unknown[]): void => {
      connection.send([type, session, ++seq, 0, ...fields]);
      fixture.turn();
    };
    return { connection, session, operate };
  }

  /** A client at n2 holds `a`, and waits for the rival's `b`. Then n2 stops applying the log. */
  function lagging() {
    const fixture = new GatewayFixture();
    const [client, rival] = [open(fixture, 'n2'), open(fixture, 'n1')];
    rival.operate('acquire', 'b', 0);
    client.operate('acquire', 'a', 0);
    client.operate('acquire', 'b', 60_000);
    const follower = fixture.node('n2');
    follower.lastIndex = fixture.lastIndex;
    const { received } = client.connection;
    received.length = 0;
    let stamp = 0;
    return {
      fixture,
      follower,
      rival,
      received,
      renew: (): void => {
        client.connection.send(['renew', client.session, ++stamp]);
        fixture.turn();
      },
      applyUpTo: (index = Number.POSITIVE_INFINITY): void => {
        follower.lastIndex = index;
        fixture.turn();
      },
      types: () => received.map(([type]) => type),
    };
  }

  const NOTICES = [
    ['ended', 'acquire', 'a', 60_000, null, { steal: true }],
    ['wanted', 'acquire', 'a', 60_000, null, { steal: true, stealAfterMs: 30_000 }],
    ['granted', 'release', 1],
  ] as const;

  test('acknowledges the renewals of a session that has missed no notice', () => {
    const { rival, renew, types } = lagging();
    rival.operate('acquire', 'other', 0);
    renew();
    expect(types()).toEqual(['renewed']);
  });

  test.for(NOTICES)(
    'sends the notice %s before the acknowledgement of a later renewal (guarantee 6)',
    ([notice, type, ...fields]) => {
      const { rival, renew, applyUpTo, types } = lagging();
      rival.operate(type, ...fields);
      renew();
      expect(types()).toEqual([]);
      applyUpTo();
      expect(types()).toEqual([notice, 'renewed']);
    },
  );

  test('does so also for a notice from before the election of the leader', () => {
    const { fixture, rival, renew, applyUpTo, types } = lagging();
    rival.operate('release', 1);
    fixture.start('n1');
    fixture.elect('n1');
    renew();
    expect(types()).not.toContain('renewed');
    applyUpTo();
    expect(types().slice(-2)).toEqual(['granted', 'renewed']);
  });

  test('acknowledges a renewal although it has not caught up with later notices', () => {
    const { fixture, rival, renew, applyUpTo, received } = lagging();
    rival.operate('release', 1);
    const first = fixture.lastIndex;
    renew();
    rival.operate('acquire', 'a', 0, null, { steal: true });
    renew();
    applyUpTo(first);
    expect(received.filter(([type]) => type === 'renewed').map(([, , stamp]) => stamp)).toEqual([1]);
  });

  test('drops the acknowledgement if a snapshot has replaced the notice', () => {
    const { fixture, follower, rival, renew, applyUpTo, types } = lagging();
    rival.operate('acquire', 'a', 0, null, { steal: true });
    renew();
    fixture.applyTo(follower.table, SILENT_SINK);
    follower.requests.sessions.stateReplaced();
    applyUpTo();
    expect(types()).toEqual(['reattach']);
  });
});
