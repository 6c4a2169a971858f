import { expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

test('once() keeps its lock until its record is acknowledged, which a release could overtake (guarantee 4)', async () => {
  const { world, cluster, client } = await connected();
  let acknowledge = (): void => {};
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'complete') return false;
    const [, session, seq] = message;
    acknowledge = () => connection.push(['ok', session, seq, null]);
    return true;
  };
  const paying = outcome(client.once('pay', { key: 'order 7', keep: '1d' }, () => 'paid'));
  await world.settle();
  expect(cluster.sent('release')).toEqual([]);
  acknowledge();
  await world.settle();
  expect(cluster.sent('release')).toHaveLength(1);
  expect(paying.value).toEqual({ ran: true, value: 'paid' });
});
