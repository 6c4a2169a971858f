import { expect, test } from 'vitest';
import { GatewayBench } from '../support/gateway-bench.ts';

test('a waiter is asked to reattach when its node installs a snapshot, so that it does not miss its grant', () => {
  const bench = new GatewayBench();
  const [holder, waiter] = [bench.connect('n1'), bench.connect('n2')];
  const sessions = [holder, waiter].map((connection, place) => {
    connection.say(['open', 1, `secret ${place}`, 15_000, 0, null]);
    bench.turn();
    return connection.all('opened')[0]?.[2] as number;
  });
  holder.say(['acquire', sessions[0], 1, 0, 'x', 0, null, null]);
  bench.turn();
  waiter.say(['acquire', sessions[1], 1, 0, 'x', 60_000, null, null]);
  bench.turn();
  bench.turn();
  expect(waiter.all('waiting')).toHaveLength(1);
  // n2 falls behind and installs a snapshot, so it never applies the entry with the grant.
  holder.say(['release', sessions[0], 2, 1, 1]);
  const [leader, follower] = [bench.node('n1'), bench.node('n2')];
  leader.turn();
  leader.turn();
  const reader = leader.table.beginSnapshot();
  const writer = follower.table.beginRestore();
  for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) writer.write(chunk);
  writer.finish();
  follower.gateway.sessions.stateReplaced();
  bench.turn();
  expect(follower.table.inspect('x')?.holders[0]?.session).toBe(sessions[1]);
  expect([waiter.all('granted').length, waiter.all('reattach').length]).toEqual([0, 1]);
});
