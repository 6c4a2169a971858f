import { connect } from '@lockd/client';
import type { Release } from '@lockd/testkit';
import { LOCKD_BIN, WAIT_MS, waitFor } from '@lockd/testkit';
import { BASE_LEVEL, LAST_RELEASE_LEVEL } from 'lockd/service';
import { expect } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { LockFixtures } from './lock-fixtures.ts';
import { LockLoad } from './lock-load.ts';
import { withRealCluster } from './real-cluster.ts';

const LOAD = { clients: 2, workers: 4, names: 3 };

/**
 * Upgrades a cluster from `release`, rolls it back and upgrades it again, under load from the old and the new SDK.
 * The cluster begins at the lowest level that serves, and is rolled back after that has risen.
 */
export async function checkRollingUpgrade(release: Release): Promise<void> {
  await withRealCluster(
    async ({ cluster, endpoints }) => {
      const released = await release.client();
      const loads = [
        await LockLoad.start(endpoints, LOAD),
        await LockLoad.start(endpoints, { ...LOAD, connect: released.connect }),
      ];
      const current = await connect({ endpoints, sessionTtl: '60s' });
      const keepers = [
        await LockFixtures.take(current, 'today'),
        await LockFixtures.take(await released.connect({ endpoints, sessionTtl: '60s' }), 'released'),
      ];
      const checkProgress = async (): Promise<void> => {
        for (const load of loads) {
          const { grants } = load.ledger;
          const more = await waitFor(() => load.ledger.grants > grants + 20, WAIT_MS);
          expect(more, 'the load gets grants').toBe(true);
        }
        for (const keeper of keepers) expect(await keeper.problems()).toEqual([]);
      };
      await checkProgress();
      pinLevel(cluster, {});
      await roll(cluster, LOCKD_BIN, checkProgress);
      await expect.poll(async () => (await current.status()).level).toBe(LAST_RELEASE_LEVEL);
      for (const bin of [release.bin, LOCKD_BIN]) await roll(cluster, bin, checkProgress);
      for (const load of loads) {
        await load.stop();
        expect(load.ledger.violations).toEqual([]);
      }
      for (const keeper of keepers) {
        const [largest, last] = await keeper.giveBack();
        expect(last).toBeGreaterThan(largest);
      }
    },
    { bin: release.bin, prepare: (cluster) => pinLevel(cluster, { LOCKD_CLUSTER_LEVEL: String(BASE_LEVEL) }) },
  );
}

/** Takes effect at each node's next start. */
function pinLevel(cluster: Cluster, environment: { LOCKD_CLUSTER_LEVEL?: string }): void {
  for (const { spec } of cluster.nodes.values()) Object.assign(spec, { environment });
}

/** Restarts the nodes one at a time with another binary. */
async function roll(cluster: Cluster, bin: string, afterEach: () => Promise<void>): Promise<void> {
  for (const node of cluster.nodes.values()) {
    expect(await node.terminate()).toBe(true);
    node.bin = bin;
    await node.start();
    expect(await cluster.waitForHealth(WAIT_MS), `${node.spec.name} is back`).toBe(true);
    await afterEach();
  }
}
