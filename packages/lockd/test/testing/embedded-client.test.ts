import { setTimeout as sleep } from 'node:timers/promises';
import { type embed, InitError } from 'lockd';
import { testCluster } from 'lockd/testing';
import { expect, onTestFinished, test } from 'vitest';
import { including, processWarnings } from '../embed/helpers.ts';

async function start(seed = 1) {
  const cluster = await testCluster({ seed, startDate: '2027-03-01T02:59:58Z' });
  onTestFinished(() => cluster.close());
  return cluster;
}

test('an application starts and stops without a warning or any time', async () => {
  const warnings = processWarnings();
  const cluster = await start();
  const { date } = cluster;
  const standIn: typeof embed = cluster.embed;
  const locks = await standIn({
    peers: undefined,
    secret: 'x',
    minVoters: 3,
    log: console,
    prefix: 'a:',
  });
  expect(await locks.cluster.settled()).toBe('ready');
  expect(await locks.cluster.status()).toMatchObject({ state: 'ready', reason: null, isHost: false, dataDir: '' });
  expect(await locks.cluster.metrics()).toContain('\nlockd_raft_is_leader 1\n');
  expect(await locks.cluster.init().catch((error) => error instanceof InitError && error.code)).toBe('initialized');
  await locks.cluster.leave({ handover: '8s' });
  await locks.withLock('b', async () => expect(await (await cluster.connect()).tryLock('a:b')).toBeUndefined());
  await locks.close.call(undefined, { drain: '3s', handover: '8s' });
  expect([cluster.date, warnings, await locks.cluster.metrics()]).toEqual([date, [], '']);
  expect(await locks.cluster.status()).toMatchObject({ state: 'pending' });
  await expect(locks.cluster.settled()).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
});

test.each([1, 2, 3, 4])('an application starts after a failover, and without a quorum (seed %i)', async (seed) => {
  const cluster = await start(seed);
  await cluster.killLeader();
  const early = await cluster.embed();
  expect([await early.cluster.settled(), early.session > 0]).toEqual(['ready', true]);
  await cluster.killLeader();
  const locks = await cluster.embed();
  expect(await locks.cluster.settled()).toBe('no-quorum');
  expect(await locks.cluster.metrics()).toContain('\nlockd_raft_is_leader 0\n');
  await cluster.restartNodes();
  expect([await locks.cluster.settled(), await locks.withLock('a', () => 1)]).toEqual(['ready', 1]);
});

test('a shutdown without a quorum ends by itself', async () => {
  const cluster = await start();
  const locks = await cluster.embed();
  await cluster.killLeader();
  await cluster.killLeader();
  await expect(locks.close({ drain: '3s', handover: '8s' })).resolves.toBeUndefined();
});

test('mistakes in the options are reported', async () => {
  const warnings = processWarnings();
  await expect(testCluster({ sead: 2 } as never)).rejects.toThrow('no option `sead`: did you mean `seed`');
  const cluster = await start();
  await expect(cluster.connect({ clockOfset: 1 } as never)).rejects.toThrow('did you mean `clockOffset`');
  await expect(cluster.embed({ peers: 'dns:a', ...{ minVoter: 3 } })).rejects.toThrow('did you mean `minVoters`');
  await expect(cluster.advance('1M' as never)).rejects.toThrow('write 1m for minutes');
  const locks = await cluster.embed({ peers: 'dns:a' });
  await expect(locks.close({ handover: '1M' as never })).rejects.toThrow(/`handover`.*write 1m for minutes/);
  await locks.cluster.leave({ drain: 1 } as never);
  expect(warnings).toEqual([including('`leave` has no option `drain`')]);
  expect(await locks.cluster.settled()).toBe('ready');
});

test('a job with real I/O finishes in runNow(), and in stop() once its tick has started', async () => {
  const cluster = await start();
  const started = new AbortController();
  let finished = 0;
  const work = () => sleep(50).then(() => ++finished);
  const locks = await cluster.embed();
  expect(await locks.schedule('manual', '0 9 * * *', { timeZone: 'UTC' }, work).runNow()).toBe(1);
  const job = locks.schedule('due', '0 3 * * *', { timeZone: 'UTC' }, () => {
    started.abort();
    return work();
  });
  await cluster.advanceUntil(new Promise((resolve) => started.signal.addEventListener('abort', resolve)));
  await job.stop();
  expect(finished).toBe(2);
});
