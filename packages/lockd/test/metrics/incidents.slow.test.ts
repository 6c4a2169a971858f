/**
 * Checks the alert rules against what clients and jobs experience. `FC_SEED` determines each incident, and the
 * intervals of Prometheus. Times are in virtual seconds.
 */
import { spawnSync } from 'node:child_process';
import type { HeldLock } from '@lockd/client';
import { Chance } from '@lockd/raft/testing';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { ClusterNode } from '../../src/testing/cluster-node.ts';
import { type Application, MonitoredCluster, type Query } from './monitored-cluster.ts';

const SEED = Number(process.env['FC_SEED']);
const MINUTE = 60;
/** The cluster is healthy until this time. */
const ONSET = 3 * MINUTE;
const ANY_INTERVAL = [15, 30, 60];
/** For states that are brief, or that move between nodes. Rarer scrapes can miss them, so that an alert resolves. */
const SHORT_INTERVAL = [15];
const lacksPromtool = process.env['CI_REQUIRE_ALL'] !== '1' && spawnSync('promtool', ['--version']).status !== 0;

const ignore = (): void => {};
const fail = (): Promise<never> => Promise.reject(new Error('no database'));

/** Starts a fault, and returns the function that ends it. */
type Fault = (cluster: MonitoredCluster, application: Application) => Promise<() => unknown>;

const fillTable: Fault = async (_cluster, { locks }) => {
  const leaked: HeldLock[] = [];
  for (;;) {
    const lock = await locks.acquire(`leak/${leaked.length}`, { wait: 0 }).catch(ignore);
    if (lock === undefined) return () => Promise.all(leaked.map((each) => each.release()));
    leaked.push(lock);
  }
};

const fillDisks: Fault = async ({ nodes }) => {
  const leave = (freeBytes: number): void => {
    for (const { disk } of nodes) disk.freeBytes = freeBytes;
  };
  leave(10_000_000);
  return () => leave(Number.MAX_SAFE_INTEGER);
};

const stallDisks: Fault = async ({ nodes }) => {
  for (const { disk } of nodes) disk.holdSyncs();
  return () => nodes.map(({ disk }) => disk.releaseSyncs());
};

const killQuorum: Fault = async ({ nodes, chance }) => {
  const killed = chance.sample(nodes, 2);
  for (const node of killed) node.kill();
  return () => killed.map((node) => node.start());
};

/** One run of a broken job. `crash` ends the application together with its node, and later restarts both. */
type Run = (application: Application, chance: Chance, crash: () => void) => Promise<unknown>;

const timeOut: Run = ({ sleep }, chance) => sleep(chance.between(135, 300)).then(fail);
const hang: Run = () => new Promise(ignore);
const crashProcess: Run = async ({ sleep }, chance, crash) => {
  await sleep(chance.between(5, 30));
  crash();
  await new Promise(ignore);
};

interface LockRequest {
  readonly at: number;
  isGranted: boolean;
}

/** Requests a free lock every few seconds, and appends to `requests`. */
async function probe(cluster: MonitoredCluster, { locks }: Application, requests: LockRequest[]): Promise<never> {
  for (;;) {
    const request: LockRequest = { at: cluster.now, isGranted: false };
    requests.push(request);
    locks.withLock(`probe/${requests.length}`, { wait: '5s' }, () => (request.isGranted = true)).catch(ignore);
    await cluster.sleep(5);
  }
}

/** Expects that an alert with these labels fires at every evaluation from `start` to `end`. */
function firing(labels: string, start: number, end: number): Query[] {
  return Array.from({ length: (end - start) / 10 + 1 }, (_, step) => ({
    expr: `group(ALERTS{alertstate="firing", ${labels}})`,
    eval_time: `${start + 10 * step}s`,
    exp_samples: [{ labels: '{}', value: 1 }],
  }));
}

async function restart(cluster: MonitoredCluster, node: ClusterNode, isGraceful: boolean): Promise<void> {
  if (isGraceful) await node.service?.stop('SIGTERM');
  node.kill();
  await cluster.sleep(cluster.chance.between(2, 45));
  node.start();
  await cluster.sleep(20);
}

describe.skipIf(lacksPromtool)(`with FC_SEED=${SEED} (needs promtool)`, { timeout: 240_000 }, () => {
  // The clients warn of each outage and each missed tick.
  beforeEach(() => void vi.spyOn(process, 'emitWarning').mockImplementation(ignore));

  test.each([
    ['the lock table is full', 1, fillTable, 160, ANY_INTERVAL],
    ['the only disk is full', 1, fillDisks, 160, ANY_INTERVAL],
    ['all disks are full', 3, fillDisks, 160, SHORT_INTERVAL],
    ['a quorum is down', 3, killQuorum, 160, SHORT_INTERVAL],
    // After two minutes, a stalled leader steps down. LockdRefusesLocks then no longer counts the stall.
    ['all disks stall', 3, stallDisks, 115, SHORT_INTERVAL],
  ])(
    'if most requests fail because %s, a critical alert fires and outlasts short breaks',
    async (name, size, fault, longest, intervals) => {
      const cluster = new MonitoredCluster(Chance.of(SEED, name), size);
      const end = ONSET + 15 * MINUTE;
      const requests: LockRequest[] = [];
      await cluster.run(end, intervals, async () => {
        const application = await cluster.startApplication();
        cluster.spawn(() => probe(cluster, application, requests));
        await cluster.sleep(ONSET - cluster.now);
        for (;;) {
          const repair = await fault(cluster, application);
          await cluster.sleep(cluster.chance.between(longest - 25, longest));
          await repair();
          await cluster.sleep(cluster.chance.between(20, 30));
        }
      });

      const failedShare = (from: number, to: number): number => {
        const sent = requests.filter(({ at }) => at >= from && at < to);
        return sent.filter(({ isGranted }) => !isGranted).length / sent.length;
      };
      expect(failedShare(0, ONSET - 5)).toBe(0);
      expect(failedShare(ONSET, ONSET + 10 * MINUTE)).toBeGreaterThan(0.5);
      expect(failedShare(ONSET + MINUTE, ONSET + 10 * MINUTE)).toBeLessThan(1);
      expect(cluster.mismatches(firing('severity="critical"', ONSET + 7 * MINUTE, end))).toBe('');
    },
  );

  test.each<[string, Run, number[]]>([
    ['throws', fail, ANY_INTERVAL],
    ['times out', timeOut, ANY_INTERVAL],
    ['hangs', hang, ANY_INTERVAL],
    ['crashes its process', crashProcess, SHORT_INTERVAL],
  ])('if every run of a frequent job %s, an alert about schedules fires and stays', async (name, run, intervals) => {
    const cluster = new MonitoredCluster(Chance.of(SEED, name), 1);
    const { chance, nodes } = cluster;
    const end = ONSET + 35 * MINUTE;
    const successes: number[] = [];
    const start = async (): Promise<void> => {
      const application = await cluster.startApplication();
      const crash = (): void => {
        application.crash();
        for (const node of nodes) node.kill();
        cluster.spawn(async () => {
          await cluster.sleep(chance.between(2, 30));
          for (const node of nodes) node.start();
          await start();
        });
      };
      application.locks.schedule('neighbor', '* * * * *', ignore);
      application.locks.schedule('job', '* * * * *', { onError: ignore }, async () => {
        if (cluster.now >= ONSET) await run(application, chance, crash);
        successes.push(cluster.now);
      });
    };
    await cluster.run(end, intervals, start);

    expect(successes.at(-1)).toBeLessThan(ONSET);
    expect(cluster.mismatches(firing('alertname=~"LockdSchedule.*"', ONSET + 15 * MINUTE, end))).toBe('');
  });

  test.each([1, 3])('a healthy cluster of %i raises no alert through routine events', async (size) => {
    const cluster = new MonitoredCluster(Chance.of(SEED, `healthy ${size}`), size);
    const { chance, nodes } = cluster;
    const end = 30 * MINUTE;
    const failing = new Set<string>();
    const successes: number[] = [];
    let application: Application | undefined;
    const deploy = async (): Promise<void> => {
      const old = application;
      application = await cluster.startApplication();
      for (const name of ['job', 'paused'])
        application.locks.schedule(name, '* * * * *', { onError: ignore }, async () => {
          if (failing.delete(name)) await fail();
          if (name === 'job') successes.push(cluster.now);
        });
      await cluster.sleep(chance.between(2, 30));
      await old?.locks.close();
    };
    const failOnce = async (name: string): Promise<void> => {
      failing.add(name);
      while (failing.has(name)) await cluster.sleep(1);
    };
    const events = [
      deploy,
      deploy,
      () => failOnce('job'),
      () => failOnce('paused').then(() => application?.locks.pauseSchedule('paused', { for: '1d' })),
      async () => {
        for (const node of nodes) await restart(cluster, node, true);
      },
      () => restart(cluster, nodes.find(({ isServing }) => isServing) as ClusterNode, false),
    ];
    let finishedAt = Number.POSITIVE_INFINITY;
    await cluster.run(end, ANY_INTERVAL, async () => {
      await deploy();
      for (const event of chance.sample(events, events.length)) {
        await cluster.sleep(chance.between(MINUTE, 2 * MINUTE));
        await event();
      }
      finishedAt = cluster.now;
    });

    // The alerts need some minutes after the last event.
    expect(finishedAt).toBeLessThan(end - 7 * MINUTE);
    expect(successes.at(-1)).toBeGreaterThan(end - 2 * MINUTE);
    // The manual says to remove this rule for a single node.
    const others = size === 1 ? 'alertname!="LockdNoFailureTolerance"' : '';
    const expr = `count_over_time(ALERTS{alertstate="firing", ${others}}[${end}s])`;
    expect(cluster.mismatches([{ expr, eval_time: `${end}s`, exp_samples: [] }])).toBe('');
  });
});
