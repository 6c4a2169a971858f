import { TestCluster } from 'lockd/service';
import { expect, test } from 'vitest';
import { MINUTELY, never, setUp } from '../schedule/schedule-fixture.ts';

test('a holder that died with the leader is shown as disconnected on every node, and a live one is not', async () => {
  const open = await TestCluster.open();
  await using cluster = open.cluster;
  const options = { sessionTtl: '10m', onReleaseError: () => {} };
  const [dead, live] = [await cluster.connect(options), await cluster.connect(options)];
  const locks = [await dead.acquire('dead'), await live.acquire('live')];
  for (const node of open.nodes) open.internet.cut(open.hostOf(dead), node);
  await cluster.killLeader();
  await cluster.restartNodes();
  await cluster.advance('5s');

  const shown = async (reader: typeof live) => {
    const states = await cluster.advanceUntil(Promise.all(locks.map(({ name }) => reader.inspect(name))));
    return states.map(({ holders }) => holders[0]?.isDisconnected === true);
  };
  const readers = [];
  for (const node of open.nodes) {
    const reader = await cluster.connect();
    for (const other of open.nodes) if (other !== node) open.internet.cut(open.hostOf(reader), other);
    readers.push(reader);
  }
  await cluster.advance('30s');
  for (const reader of readers) expect(await shown(reader)).toEqual([true, false]);

  open.internet.mendHost(open.hostOf(dead));
  await cluster.advance('30s');
  for (const reader of readers) expect(await shown(reader)).toEqual([false, false]);
});

test('maxHold does not excuse a late tick behind a holder that died with the leader', async () => {
  const { cluster, connect, schedule, cutOff, b } = await setUp();
  const client = await connect({ sessionTtl: '10m' });
  schedule(client, MINUTELY, never, { maxHold: '1h' });
  await cluster.advance('130s');
  expect(await b.listSchedules()).toMatchObject([{ state: 'ok' }]);
  cutOff(client);
  await cluster.killLeader();
  expect(await cluster.advanceUntil(b.listSchedules())).toMatchObject([{ state: 'overdue' }]);
});
