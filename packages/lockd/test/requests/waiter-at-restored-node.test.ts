import { expect, test } from 'vitest';
import { GatewayFixture } from '../support/gateway-fixture.ts';

test('a waiting client is asked to reattach its session when its node installs a snapshot, so that it does not miss its grant', () => {
  const fixture = new GatewayFixture();
  const [holder, waiter] = [fixture.connect('n1'), fixture.connect('n2')];
  const sessions = [holder, waiter].map((connection, place) => {
    connection.send(['open', 1, `secret ${place}`, 15_000, 0, null]);
    fixture.turn();
    return connection.all('opened')[0]?.[2] as number;
  });
  holder.send(['acquire', sessions[0], 1, 0, 'x', 0, null, null]);
  fixture.turn();
  waiter.send(['acquire', sessions[1], 1, 0, 'x', 60_000, null, null]);
  fixture.turn();
  fixture.turn();
  expect(waiter.all('waiting')).toHaveLength(1);
  // n2 falls behind and installs a snapshot, so it never applies the entry with the grant.
  holder.send(['release', sessions[0], 2, 1, 1]);
  const [leader, follower] = [fixture.node('n1'), fixture.node('n2')];
  leader.turn();
  leader.turn();
  const reader = leader.table.beginSnapshot();
  const writer = follower.table.beginRestore();
  for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) writer.write(chunk);
  writer.finish();
  follower.requests.sessions.stateReplaced();
  fixture.turn();
  expect(follower.table.inspect('x')?.holders[0]?.session).toBe(sessions[1]);
  expect([waiter.all('granted').length, waiter.all('reattach').length]).toEqual([0, 1]);
});
