import { connect } from '@lockd/client';
import { LOCKD_BIN, Release, upgradesSince } from '@lockd/testkit';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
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
