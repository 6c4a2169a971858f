import { expect, test } from 'vitest';
import { GatewayFixture } from '../support/gateway-fixture.ts';

test('reads that failed without a leader no longer count toward the limit of pending reads', () => {
  const fixture = new GatewayFixture();
  const connection = fixture.connect('n2');
  fixture.elect(undefined);
  for (let id = 1; id <= 1024; id++) connection.send(['inspect', id, 'x']);
  fixture.turn();
  fixture.node('n2').clock.advance(3000);
  fixture.turn();
  expect(connection.all('error').map((message) => message[3])).toEqual(Array(1024).fill('LOCKD_NO_QUORUM'));
  connection.send(['inspect', 2000, 'x']);
  fixture.turn();
  expect(connection.all('error').filter((message) => message[2] === 2000)).toEqual([]);
});
