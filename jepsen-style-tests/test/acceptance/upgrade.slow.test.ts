import { connect } from '@lockd/client';
import { LOCKD_BIN, lockd, Release, upgradesSince, WAIT_MS } from '@lockd/testkit';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { LockLoad } from '../support/lock-load.ts';
import { withRealCluster } from '../support/real-cluster.ts';
import { checkRollingUpgrade, roll } from '../support/rolling-upgrade.ts';

const release = new Release('0.1.0');
afterAll(() => release.remove());

/** 2026-01-01 in Unix microseconds. Fencing tokens that start at a cluster's bootstrap time are larger than this. */
const RELEASED_US = 1_767_225_600_000_000;

async function tokenFrom(endpoints: readonly string[]): Promise<number> {
  const client = await connect({ endpoints });
  const lock = await client.acquire('token');
  const { token } = lock;
  await lock.release();
  await client.close();
  return token;
}

const LEVELS: Record<string, number> = { '0.1.0': 1, '0.2.0': 2 };

test.for(upgradesSince('0.1.0'))(
  'a rolling upgrade from %s, a rollback and a second upgrade lose no lock under load from old and new clients',
  { timeout: 240_000 },
  async (version) => {
    const earlier = new Release(version);
    onTestFinished(() => earlier.remove());
    await checkRollingUpgrade(earlier, LEVELS[version] ?? 3);
  },
);

test.for(['leader', 'newcomer'])(
  'a member is replaced under load while the %s runs 0.14.0',
  { timeout: 120_000 },
  async (role) => {
    const earlier = new Release('0.14.0');
    onTestFinished(() => earlier.remove());
    await withRealCluster(
      async ({ cluster, endpoints }) => {
        const load = await LockLoad.start(endpoints, { clients: 2, workers: 4, names: 3 });
        const run = (...args: string[]) => lockd(...args, '--endpoints', endpoints.join());
        const name = cluster.followers()[0] as string;
        const node = cluster.node(name);
        await node.kill();
        cluster.wipe(name);
        node.bin = role === 'newcomer' ? earlier.bin : LOCKD_BIN;
        await node.start();
        expect(await run('member', 'replace', name)).toMatchObject({ code: 0 });
        expect(await cluster.waitForHealth(WAIT_MS)).toBe(true);
        expect(await run('transfer-leader', name)).toMatchObject({ code: 0 });
        const { grants } = load.ledger;
        await expect.poll(() => load.ledger.grants).toBeGreaterThan(grants + 10);
        await load.stop();
        expect(load.ledger.violations).toEqual([]);
      },
      { bin: role === 'leader' ? earlier.bin : LOCKD_BIN },
    );
  },
);

describe('real processes of release 0.1.0', { tags: 'full' }, () => {
  test('a new cluster pinned to feature level 1 can be downgraded to 0.1.0, and its timestamp-based fencing tokens keep increasing', async () => {
    vi.stubEnv('LOCKD_CLUSTER_LEVEL', '1');
    await withRealCluster(async ({ cluster, endpoints }) => {
      let last = 0;
      const checkProgress = async (): Promise<void> => {
        const token = await tokenFrom(endpoints);
        expect(token).toBeGreaterThan(last);
        last = token;
      };
      await checkProgress();
      expect(last).toBeGreaterThan(RELEASED_US);
      // Use SIGKILL for the rolling downgrade, so that 0.1.0 must also open data directories left by a crash.
      await roll(cluster, release.bin, checkProgress, (node) => node.kill());
    });
  }, 120_000);

  test('a cluster bootstrapped with a 0.1.0 member issues small fencing tokens instead of timestamp-based ones, even after an upgrade', async () => {
    await withRealCluster(
      async ({ cluster, endpoints }) => {
        expect(await tokenFrom(endpoints)).toBeLessThan(1000);
        await roll(cluster, LOCKD_BIN, async () => undefined);
        expect(await tokenFrom(endpoints)).toBeLessThan(1000);
      },
      {
        prepare: (cluster) => {
          const node = cluster.nodes.get('n2');
          if (node !== undefined) node.bin = release.bin;
        },
      },
    );
  }, 120_000);
});
