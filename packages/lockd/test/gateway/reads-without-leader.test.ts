import { expect, test } from 'vitest';
import { GatewayBench } from '../support/gateway-bench.ts';

test('reads that failed without a leader no longer count toward the limit of pending reads', () => {
  const bench = new GatewayBench();
  const connection = bench.connect('n2');
  bench.elect(undefined);
  for (let id = 1; id <= 1024; id++) connection.say(['inspect', id, 'x']);
  bench.turn();
  bench.node('n2').clock.advance(3000);
  bench.turn();
  expect(connection.all('error').map((message) => message[3])).toEqual(Array(1024).fill('LOCKD_NO_QUORUM'));
  connection.say(['inspect', 2000, 'x']);
  bench.turn();
  expect(connection.all('error').filter((message) => message[2] === 2000)).toEqual([]);
});
