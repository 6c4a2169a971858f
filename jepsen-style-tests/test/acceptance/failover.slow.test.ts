import { connect, type HeldLock } from '@lockd/client';
import { until, WAIT_MS, waitFor } from '@lockd/testkit';
import { describe, expect, test } from 'vitest';
import { monotonicNs } from '../../src/clock.ts';
import { LockLoad } from '../support/lock-load.ts';
import { withRealCluster } from '../support/real-cluster.ts';

const KILLS = 5;

describe('kill -9 of real node processes', () => {
  test('when the leader is killed five times under load, tokens increase, holders never overlap, and grants resume (guarantees 1 and 8)', {
    tags: 'full',
    timeout: 240_000,
  }, async () => {
    await withRealCluster(async ({ cluster, endpoints }) => {
      const load = await LockLoad.start(endpoints, { clients: 4, workers: 8, names: 4 });
      const gapsMs: number[] = [];
      for (let kill = 0; kill < KILLS; kill++) {
        const before = load.ledger.grants;
        expect(await waitFor(() => load.ledger.grants > before + 50, WAIT_MS), 'the load gets grants').toBe(true);
        const leader = await waitFor(() => cluster.leader(), WAIT_MS);
        if (leader === undefined) throw new Error('no leader');
        const startNs = monotonicNs();
        await cluster.node(leader.name).kill();
        // Wait for the new leader before counting, so that late responses from the killed leader do not count as
        // recovery.
        const next = await cluster.waitForLeader(20_000, leader);
        const grantsThen = load.ledger.grants;
        expect(await waitFor(() => load.ledger.grants > grantsThen, 20_000, 5), `grants resume under ${next}`).toBe(
          true,
        );
        gapsMs.push(Math.round((monotonicNs() - startNs) / 1e6));
        await cluster.node(leader.name).start();
        expect(await cluster.waitForHealth(20_000)).toBe(true);
      }
      await load.stop();
      expect(load.ledger.violations).toEqual([]);
      process.stdout.write(`grants resumed after ${gapsMs.join(', ')} ms (polled); ${load.ledger.grants} grants\n`);
    });
  });

  test('when all nodes are killed at once under load, locks stay held, tokens keep increasing, and waiters are served (guarantees 2 and 9)', async () => {
    await withRealCluster(async ({ cluster, endpoints }) => {
      const load = await LockLoad.start(endpoints, { clients: 4, workers: 8, names: 4 });
      const keeper = await connect({ endpoints: [...endpoints], sessionTtl: '60s' });
      const kept: HeldLock[] = [];
      for (let lock = 0; lock < 20; lock++) kept.push(await keeper.acquire(`kept:${lock}`));
      const waiting = keeper.acquire('kept:0', { wait: '60s' });
      const before = load.ledger.grants;
      await until('50 grants', () => load.ledger.grants > before + 50);

      await Promise.all([...cluster.nodes.values()].map((node) => node.kill()));
      await Promise.all([...cluster.nodes.values()].map((node) => node.start()));
      expect(await cluster.waitForHealth(20_000)).toBe(true);

      const grantsThen = load.ledger.grants;
      expect(await waitFor(() => load.ledger.grants > grantsThen + 50, WAIT_MS), 'every worker goes on').toBe(true);
      const reader = await connect({ endpoints: [...endpoints] });
      for (const lock of kept) {
        const found = await reader.inspect(lock.name);
        expect(found.holders.map((holder) => holder.token)).toEqual([lock.token]);
        expect(lock.held).toBe(true);
      }
      const largest = Math.max(...kept.map((lock) => lock.token));
      const later = await reader.acquire('later');
      expect(later.token).toBeGreaterThan(largest);
      await kept[0]?.release();
      const second = await waiting;
      expect(second.token).toBeGreaterThan(later.token);
      await load.stop();
      expect(load.ledger.violations).toEqual([]);
      await Promise.all([keeper.close(), reader.close()]);
    });
  }, 240_000);
});
