import { expect, test } from 'vitest';
import { GatewayBench } from '../support/gateway-bench.ts';

test('a renewal that is forwarded to a new leader before it is ready is acknowledged once it is ready', () => {
  const bench = new GatewayBench();
  const client = bench.connect('n2');
  client.say(['open', 1, 'secret', 15_000, 0, null]);
  bench.turn();
  const session = client.all('opened')[0]?.[2] as number;
  const [leader, follower] = [bench.node('n1'), bench.node('n2')];
  // The follower already follows the new leader, which has not applied the first entry of its term yet.
  bench.term++;
  leader.follow({ isReady: false });
  follower.follow();
  client.say(['renew', session, 1]);
  bench.turn();
  expect(client.all('renewed')).toEqual([]);
  leader.follow();
  bench.turn();
  expect(client.all('renewed')).toEqual([['renewed', session, 1]]);
});

test.each([
  ['recent', 3000, 1],
  ['stale', 4000, 0],
])(
  'after a partition, a follower forwards only recent renewals (%s: %i ms old, forwarded %i times)',
  (_of, cutMs, times) => {
    const bench = new GatewayBench();
    const client = bench.connect('n2');
    client.say(['open', 1, 'secret', 15_000, 0, null]);
    bench.turn();
    const session = client.all('opened')[0]?.[2] as number;
    const [leader, follower] = [bench.node('n1'), bench.node('n2')];
    const arrived: number[] = [];
    const { leases } = leader;
    const renewalArrived = leases.renewalArrived.bind(leases);
    leases.renewalArrived = (...args) => {
      arrived.push(args[0]);
      return renewalArrived(...args);
    };
    bench.isCut = true;
    client.say(['renew', session, 1]);
    bench.turn();
    for (const { clock } of [leader, follower]) clock.advance(cutMs);
    bench.isCut = false;
    follower.gateway.onPeerUp();
    bench.turn();
    expect(arrived).toEqual(Array(times).fill(session));
  },
);
