import type { LogIndex } from '@lockd/raft';
import { expect, test } from 'vitest';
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

test.each([
  { stalled: ['n2'], hasAttach: true, acknowledgements: 1 },
  { stalled: ['n2'], hasAttach: false, acknowledgements: 0 },
  { stalled: ['n2', 'n3'], hasAttach: false, acknowledgements: 1 },
])(
  'a stalled follower renews a session whose last attach it lacks only if no quorum writes (%j)',
  ({ stalled, hasAttach, acknowledgements }) => {
    const fixture = new GatewayFixture(['n1', 'n2', 'n3']);
    const client = fixture.connect('n2');
    client.send(['open', 1, 'secret', 15_000, 0, null]);
    fixture.turn();
    const session = client.all('opened')[0]?.[2] as number;
    const matchIndex = (hasAttach ? session : session - 1) as LogIndex;
    for (const name of stalled) fixture.progress.set(name, { matchIndex, stalledMs: 3000 });
    client.send(['renew', session, 1]);
    fixture.turn();
    expect(client.all('renewed')).toHaveLength(acknowledgements);
  },
);
