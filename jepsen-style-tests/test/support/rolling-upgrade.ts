import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import type { Release } from '@lockd/testkit';
import { LOCKD_BIN, WAIT_MS, waitFor } from '@lockd/testkit';
import { askAdmin } from '@lockd/testkit/raw-client';
import { LATEST_LEVEL } from 'lockd/service';
import { expect } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.ts';
import type { NodeProcess } from '../../src/cluster/node-process.ts';
import { LockFixtures } from './lock-fixtures.ts';
import { LockLoad } from './lock-load.ts';
import { withRealCluster } from './real-cluster.ts';

const LOAD = { clients: 2, workers: 4, names: 3 };

/**
 * Upgrades a cluster from `release`, rolls it back and upgrades it again, under load from the old and the new SDK.
 * `level` is the highest cluster feature level that `release` supports.
 */
export async function checkRollingUpgrade(release: Release, level: number): Promise<void> {
  await withRealCluster(
    async ({ cluster, endpoints }) => {
      const released = await release.client();
      const loads = [
        await LockLoad.start(endpoints, LOAD),
        await LockLoad.start(endpoints, { ...LOAD, connect: released.connect }),
      ];
      const keepers = [
        await LockFixtures.take(await connect({ endpoints, sessionTtl: '60s' }), 'today'),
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
      for (const bin of [LOCKD_BIN, release.bin, LOCKD_BIN]) await roll(cluster, bin, checkProgress);
      await finishUpgrade(cluster);
      await checkProgress();
      if (level < LATEST_LEVEL) {
        await checkDowngradeRefused(cluster, release);
        await checkProgress();
      }
      for (const load of loads) {
        await load.stop();
        expect(load.ledger.violations).toEqual([]);
      }
      for (const keeper of keepers) {
        const [largest, last] = await keeper.giveBack();
        expect(last).toBeGreaterThan(largest);
      }
    },
    { bin: release.bin },
  );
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

async function finishUpgrade(cluster: Cluster): Promise<void> {
  const [url] = cluster.names.map((name) => cluster.clientUrl(name));
  const answer = await waitFor(async () => {
    const reply = await askAdmin(url as string, 'finish-upgrade');
    return reply?.ok === true ? reply : undefined;
  }, WAIT_MS);
  expect(answer?.['level']).toBe(LATEST_LEVEL);
}

/** Restarts the whole cluster with the last release, which must refuse the data and leave it unchanged. */
async function checkDowngradeRefused(cluster: Cluster, release: Release): Promise<void> {
  const nodes = [...cluster.nodes.values()];
  await Promise.all(nodes.map((node) => node.terminate()));
  const checkRefusal = async (node: NodeProcess): Promise<void> => {
    const before = contentOf(node.spec.dataDir);
    node.bin = release.bin;
    await expect(node.start()).rejects.toThrow('Start the version that wrote the directory, or a later one');
    expect(contentOf(node.spec.dataDir)).toEqual(before);
    node.bin = LOCKD_BIN;
  };
  // All at once, because the outage must be shorter than the session TTL of the load.
  await Promise.all(nodes.map(checkRefusal));
  await Promise.all(nodes.map((node) => node.start()));
  expect(await cluster.waitForHealth(WAIT_MS)).toBe(true);
}

/** Returns the SHA-1 hash of each file in a node's data directory, by path. */
function contentOf(dataDir: string): Record<string, string> {
  const files = readdirSync(dataDir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map((entry) => join(entry.parentPath, entry.name)).sort();
  return Object.fromEntries(paths.map((path) => [path, createHash('sha1').update(readFileSync(path)).digest('hex')]));
}
