import { join } from 'node:path';
import { connect } from '@lockd/client';
import { WAIT_MS, waitFor } from '@lockd/testkit';
import { expect, test } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { lockdOrThrow } from '../../src/cluster/lockd-cli.ts';
import { Random } from '../../src/random.ts';
import { CopiedCluster } from '../support/copied-cluster.ts';
import { LockFixtures } from '../support/lock-fixtures.ts';
import { LockLoad } from '../support/lock-load.ts';
import { withRealCluster } from '../support/real-cluster.ts';

interface Row {
  readonly name: string;
  readonly role: string | null;
  readonly reason: string | null;
}

async function statusOf(endpoints: readonly string[]): Promise<readonly Row[]> {
  return (await lockdOrThrow('status', '--endpoints', endpoints.join()))['nodes'] as readonly Row[];
}

/**
 * The states of the original leader to test while nodes run on copied data directories: running, frozen or restarting.
 * They matter because the other nodes report the leader's copy differently when they cannot reach the original.
 */
const ORIGINAL_STATES: readonly (readonly [
  what: string,
  away: (cluster: Cluster, name: string) => Promise<unknown>,
  back: (cluster: Cluster, name: string) => unknown,
])[] = [
  ['keep running', async () => undefined, () => undefined],
  ['are frozen', (cluster, name) => cluster.node(name).pause(), (cluster, name) => cluster.node(name).resume()],
  ['restart', (cluster, name) => cluster.node(name).terminate(), (cluster, name) => cluster.node(name).start()],
];

test('nodes started from copied data directories never serve, whether the originals keep running, freeze or restart (guarantee 9)', async () => {
  await withRealCluster(async ({ cluster, endpoints, directory }) => {
    const load = await LockLoad.start(endpoints, { clients: 2, workers: 4, names: 3 });
    const keeper = await LockFixtures.take(await connect({ endpoints: [...endpoints], sessionTtl: '60s' }), 'kept');
    for (const [what, away, back] of ORIGINAL_STATES) {
      const victim = (await cluster.waitForLeader(20_000)) as string;
      const others = cluster.names.filter((name) => name !== victim);
      const copies = await CopiedCluster.start(cluster, join(directory, what), Random.split(process.pid, what));
      try {
        await away(cluster, victim);
        const isThere = what === 'keep running';
        const words = isThere
          ? `a copy of the data directory of ${victim} was started at `
          : `${victim} is unreachable, but a node with its data directory runs at `;
        const isTold = async (): Promise<boolean> => {
          const rows = await statusOf(endpoints);
          return others.every((name) => rows.some((row) => row.name === name && row.reason?.includes(words)));
        };
        expect(await waitFor(isTold, 40_000, 500), `originals ${what}: the others tell of the copy`).toBe(true);
        const refused = {
          role: expect.stringMatching(/^(joining|damaged)$/) as string,
          reason: expect.stringMatching(/already runs at|was copied/) as string,
        };
        await expect.poll(() => copiesIn(copies)).toMatchObject(cluster.names.map(() => refused));
        const { grants } = load.ledger;
        const goesOn = await waitFor(() => load.ledger.grants > grants + 20, WAIT_MS);
        expect(goesOn, `originals ${what}: the load gets grants`).toBe(true);
        await back(cluster, victim);
        expect(await cluster.waitForHealth(30_000), `originals ${what}: all take part again`).toBe(true);
      } finally {
        await copies.stop();
      }
      expect(await cluster.waitForHealth(20_000), `originals ${what}: all take part without the copies`).toBe(true);
      expect(await keeper.problems()).toEqual([]);
    }
    await load.stop();
    expect(load.ledger.violations).toEqual([]);
    const [largest, last] = await keeper.giveBack();
    expect(last).toBeGreaterThan(largest);
  });
}, 480_000);

/** Returns each copied node's own entry from `lockd status`, whose output also lists the original nodes. */
async function copiesIn({ endpoints }: CopiedCluster): Promise<readonly Row[]> {
  const rows = await Promise.all(endpoints.map((endpoint) => statusOf([endpoint])));
  return rows.map((nodes, position) => {
    const own = nodes.filter(({ name }) => name === `n${position + 1}`);
    return own.find(({ role }) => role === 'joining' || role === 'damaged') ?? (own[0] as Row);
  });
}
