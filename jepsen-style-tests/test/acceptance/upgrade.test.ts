import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { LATEST_LEVEL } from 'lockd/service';
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest';
import { waitFor } from '../../src/clock.ts';
import { askAdmin } from '../../src/cluster/admin.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { LOCKD_BIN } from '../../src/cluster/command.ts';
import type { NodeProcess } from '../../src/cluster/node-process.ts';
import { Keepsakes } from '../support/keepsakes.ts';
import { LockLoad } from '../support/lock-load.ts';
import { withRealCluster } from '../support/real-cluster.ts';
import { Release } from '../support/release.ts';

const first = new Release('39031fa');
const second = new Release('2201029');
afterAll(() => {
  first.remove();
  second.remove();
});
afterEach(() => vi.unstubAllEnvs());

/** A time before the first release, in microseconds. */
const RELEASED_US = 1_767_225_600_000_000;
const LOAD = { clients: 2, workers: 4, names: 3 };

async function stop(node: NodeProcess): Promise<void> {
  expect(await node.terminate()).toBe(true);
}

/** One node after the other is ended and started with another program. */
async function roll(cluster: Cluster, bin: string, afterEach: () => Promise<void>, end = stop): Promise<void> {
  for (const node of cluster.nodes.values()) {
    await end(node);
    node.bin = bin;
    await node.start();
    expect(await cluster.waitForHealth(20_000), `${node.spec.name} is back`).toBe(true);
    await afterEach();
  }
}

async function finishUpgrade(cluster: Cluster): Promise<void> {
  const [url] = cluster.names.map((name) => cluster.clientUrl(name));
  const answer = await waitFor(async () => {
    const said = await askAdmin(url as string, 'finish-upgrade');
    return said?.ok === true ? said : undefined;
  }, 20_000);
  expect(answer?.['level']).toBe(LATEST_LEVEL);
}

/** The whole cluster goes down, and is started with an earlier release by mistake: it must refuse the data, and change nothing. */
async function endRefused(cluster: Cluster, release: Release): Promise<void> {
  const nodes = [...cluster.nodes.values()];
  await Promise.all(nodes.map((node) => node.terminate()));
  for (const node of nodes) {
    const before = contentOf(node.spec.dataDir);
    node.bin = release.bin;
    await expect(node.start()).rejects.toThrow('Start the version that wrote the directory, or a later one');
    expect(contentOf(node.spec.dataDir)).toEqual(before);
    node.bin = LOCKD_BIN;
  }
  await Promise.all(nodes.map((node) => node.start()));
  expect(await cluster.waitForHealth(20_000)).toBe(true);
}

async function tokenFrom(endpoints: readonly string[]): Promise<number> {
  const client = await connect({ endpoints });
  const lock = await client.acquire('token');
  const { token } = lock;
  await lock.release();
  await client.close();
  return token;
}

/** Hashes of all files that a node keeps. */
function contentOf(dataDir: string): Record<string, string> {
  const files = readdirSync(dataDir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map((entry) => join(entry.parentPath, entry.name)).sort();
  return Object.fromEntries(paths.map((path) => [path, createHash('sha1').update(readFileSync(path)).digest('hex')]));
}

describe.each([
  ['0.1.0', first],
  ['0.2.0', second],
])('real processes: release %s', (_version, release) => {
  test('is upgraded node by node under load of both SDKs, and back, and forward past the raised level: no lock is lost', async () => {
    await withRealCluster(
      async ({ cluster, endpoints }) => {
        const released = await release.client();
        const loads = [
          await LockLoad.start(endpoints, LOAD),
          await LockLoad.start(endpoints, { ...LOAD, connect: released.connect }),
        ];
        const keepers = [
          await Keepsakes.take(await connect({ endpoints, sessionTtl: '60s' }), 'today'),
          await Keepsakes.take(await released.connect({ endpoints, sessionTtl: '60s' }), 'released'),
        ];
        const goesOn = async (): Promise<void> => {
          for (const load of loads) {
            const { grants } = load.ledger;
            const more = await waitFor(() => load.ledger.grants > grants + 20, 20_000);
            expect(more, 'the load gets grants').toBe(true);
          }
          for (const keeper of keepers) expect(await keeper.problems()).toEqual([]);
        };
        await goesOn();
        for (const bin of [LOCKD_BIN, release.bin, LOCKD_BIN]) await roll(cluster, bin, goesOn);
        await finishUpgrade(cluster);
        await goesOn();
        await endRefused(cluster, release);
        await goesOn();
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
  }, 240_000);
});

describe('real processes: the first release', () => {
  test('runs a cluster that began its tokens at the time, as long as that can go back', async () => {
    vi.stubEnv('LOCKD_CLUSTER_LEVEL', '1');
    await withRealCluster(async ({ cluster, endpoints }) => {
      let last = 0;
      const goesOn = async (): Promise<void> => {
        const token = await tokenFrom(endpoints);
        expect(token).toBeGreaterThan(last);
        last = token;
      };
      await goesOn();
      expect(last).toBeGreaterThan(RELEASED_US);
      // It also opens what a crash leaves.
      await roll(cluster, first.bin, goesOn, (node) => node.kill());
    });
  }, 120_000);

  test('founds a cluster together with later versions: tokens begin at 1, as it knows them', async () => {
    await withRealCluster(
      async ({ cluster, endpoints }) => {
        expect(await tokenFrom(endpoints)).toBeLessThan(1000);
        await roll(cluster, LOCKD_BIN, async () => undefined);
        expect(await tokenFrom(endpoints)).toBeLessThan(1000);
      },
      {
        prepare: (cluster) => {
          const node = cluster.nodes.get('n2');
          if (node !== undefined) node.bin = first.bin;
        },
      },
    );
  }, 120_000);
});
