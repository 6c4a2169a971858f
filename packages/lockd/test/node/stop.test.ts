import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type LogStorage, levelStorage, StorageError } from '@lockd/raft/node';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { afterEach, expect, test, vi } from 'vitest';
import { NodeService } from '../../src/node/node-service.ts';
import { realClock } from '../../src/support/clock.ts';
import type { FrameSocket } from '../../src/support/frame-socket.ts';
import { silentLogger } from '../../src/support/log.ts';
import { TestNodes } from '../support/nodes.ts';
import { StoppableClock } from '../support/stoppable-clock.ts';

const cleanups: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

/** Makes `close` of the storage throw a write error after it has closed. */
function failAtClose(storage: LogStorage): LogStorage {
  const close = storage.close.bind(storage);
  storage.close = async () => {
    await close();
    throw new StorageError('STORAGE_IO', 'writing the marker: input/output error');
  };
  return storage;
}

test.each([1, 3])(
  'when the leader of %i nodes stops, the locks of its releaseOnDisconnect sessions are released immediately',
  async (count) => {
    const cluster = await TestNodes.start(count);
    cleanups.push(() => cluster.stop());
    const leader = await cluster.leader();
    const client = await RawClient.connect(leader.clientUrl);
    client.send(['open', 1, 'secret', 60_000, 0, { releaseOnDisconnect: true }]);
    const [, , session] = await client.next('opened');
    client.send(['acquire', session, 1, 0, 'x', 0, null, null]);
    await client.next('granted');
    await cluster.stopNode(leader.name);
    if (count === 1) await cluster.startNode(leader.name);
    const heir = await RawClient.connect((await cluster.leader()).clientUrl);
    heir.send(['acquire', await heir.open('heir'), 1, 0, 'x', 30_000, null, null]);
    await heir.next('granted');
    heir.close();
  },
);

test('a stopped node has cancelled the timeout of its reads', async () => {
  const clock = new StoppableClock();
  const timers = new Set<{ delayMs: number }>();
  const after = clock.after.bind(clock);
  vi.spyOn(clock, 'after').mockImplementation((delayMs, callback) => {
    const timer = { delayMs, cancel: after(delayMs, () => timers.delete(timer) && callback()) };
    timers.add(timer);
    return () => timers.delete(timer) && timer.cancel();
  });
  const heartbeatMs = 50;
  const cluster = await TestNodes.start(1, { heartbeatMs }, { clock });
  cleanups.push(() => cluster.stop());
  const client = await RawClient.connect((await cluster.leader()).clientUrl);
  client.send(['inspect', 1, 'x']);
  await client.next('result');
  client.close();
  await cluster.stop();
  // One heartbeat after the first election, Raft checks once whether it has to repeat it.
  expect([...timers].filter(({ delayMs }) => delayMs !== heartbeatMs)).toEqual([]);
});

test('stopping a node reports an error if its final write fails, and the node accepts no more connections', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'lockd-stop-'));
  cleanups.push(() => rm(dataDir, { recursive: true, force: true }));
  const service = await NodeService.open(
    { name: 'n1', dataDir, initialCluster: new Map([['n1', '127.0.0.1:1']]) },
    {
      log: silentLogger,
      clock: realClock,
      random: () => 0,
      storage: failAtClose(levelStorage(join(dataDir, 'raft'), realClock)),
      dialPeer: () => {
        throw new Error('there is nobody to dial');
      },
      newClusterId: () => 'cluster',
      pid: 1,
      onFatal: () => undefined,
    },
  );
  service.start({ client: 'ws://127.0.0.1:2', peer: '127.0.0.1:1' });
  await until('the node to serve', () => service.isServing);
  await expect(service.stop('the test is over')).rejects.toThrow('writing the marker');
  let isClosed = false;
  const close = (): void => {
    isClosed = true;
  };
  const late: FrameSocket = {
    readyState: 1,
    bufferedAmount: 0,
    send: () => undefined,
    close,
    terminate: close,
    on: () => undefined,
  };
  service.acceptPeer(late);
  expect(isClosed).toBe(true);
});
