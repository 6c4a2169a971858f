import { LOCKD_BIN, lockd, Release, WAIT_MS } from '@lockd/testkit';
import { afterAll, expect, test } from 'vitest';
import { LockLoad } from '../support/lock-load.ts';
import { withRealCluster } from '../support/real-cluster.ts';
import { checkRollingUpgrade } from '../support/rolling-upgrade.ts';

const earlier = new Release();
afterAll(() => earlier.remove());

test('a rolling upgrade from the last release, a rollback and a second upgrade lose no lock under load from old and new clients', async () => {
  await checkRollingUpgrade(earlier);
}, 240_000);

test.for(['leader', 'newcomer'])(
  'a member is replaced under load while the %s runs the last release',
  { timeout: 120_000 },
  async (role) => {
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
