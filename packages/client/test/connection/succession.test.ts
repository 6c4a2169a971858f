import { expect, test } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, outcome } from '../support/setup.ts';
import { World } from '../support/world.ts';

const TTL_MS = 15_000;
const FIRST = 1_800_000_000_000_000;

test('a client switches to a cluster that was recovered to replace its own, but only after its session has expired', async () => {
  const { world, cluster, client } = await connected();
  const taking = client.acquire('a');
  await world.settle();
  const lock = await taking;
  for (const [clusterId, firstIndex] of [
    ['second', FIRST],
    ['third', FIRST + 1000],
  ] as const) {
    cluster.recover(clusterId, firstIndex, { family: 'fake', firstIndex });
    // The client must not switch yet: the old cluster may be alive behind a partition, and this client may hold a lock
    // there.
    await world.advance(TTL_MS / 2);
    expect(cluster.sessions.size).toBe(0);
    await world.advance(TTL_MS);
    expect(lock.held).toBe(false);
    expect(cluster.sessions.size).toBe(1);
    const next = outcome(client.acquire('a'));
    await world.advance(100);
    expect(next.value).toMatchObject({ held: true });
    expect(next.value?.token).toBeGreaterThan(firstIndex);
  }
});

test('a client that connected before its node had a cluster ID also switches to a recovered replacement cluster', async () => {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  cluster.recover('second', FIRST, { family: 'first', firstIndex: FIRST }, false);
  const client = await connecting(world, cluster);
  cluster.recover('third', FIRST + 1000, { family: 'first', firstIndex: FIRST + 1000 });
  await world.advance(2 * TTL_MS);
  const acquiring = outcome(client.acquire('a'));
  await world.advance(100);
  expect(acquiring.value).toMatchObject({ held: true });
});

test('a client follows a second disaster recovery even if the newest cluster names only its direct predecessor, not the original cluster', async () => {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  cluster.recover('second', FIRST, { family: 'first', firstIndex: FIRST });
  const client = await connecting(world, cluster);
  cluster.recover('third', FIRST + 1000, { family: 'second', firstIndex: FIRST + 1000 });
  await world.advance(2 * TTL_MS);
  const acquiring = outcome(client.acquire('a'));
  await world.advance(100);
  expect(acquiring.value).toMatchObject({ held: true });
});

test('a client that has followed a cluster of a new family also follows a restored backup of its first one', async () => {
  const world = new World();
  const cluster = Object.assign(new ScriptedCluster(world), { nextFamily: 'list' });
  const client = await connecting(world, cluster);
  for (const [at, family] of ['list', 'fake'].entries()) {
    const firstIndex = FIRST + 1000 * at;
    cluster.recover(`cluster ${at}`, firstIndex, { family, firstIndex });
    await world.advance(2 * TTL_MS);
    const acquiring = outcome(client.acquire(family));
    await world.advance(100);
    expect(acquiring.value?.token).toBeGreaterThan(firstIndex);
  }
});

test.each([
  ['switches to a replacement cluster whose family ID its own cluster has announced', 'pods', true],
  ['refuses a replacement cluster whose family ID only that cluster announces', undefined, false],
])(
  'after a disaster recovery, a client switches only to a known successor of its cluster (case: it %s)',
  async (_, nextFamily, isFollowing) => {
    const world = new World();
    const cluster = Object.assign(new ScriptedCluster(world), { nextFamily });
    const client = await connecting(world, cluster);
    cluster.nextFamily = 'pods';
    cluster.recover('second', FIRST, { family: 'pods', firstIndex: FIRST });
    await world.advance(2 * TTL_MS);
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    await world.advance(2000);
    expect(acquiring.value !== undefined).toBe(isFollowing);
  },
);

test.each([
  ['was recovered without --successor, as in a drill', null, /not fake\)$/],
  ['replaces a different cluster', { family: 'stranger', firstIndex: FIRST }, /not fake\)$/],
  [
    'would reissue fencing tokens that the client has seen',
    { family: 'fake', firstIndex: 1 },
    /recover it with --above \d+$/,
  ],
])(
  'after a disaster recovery, a client refuses a new cluster that is not a valid successor (one that %s)',
  async (_, succession, ending) => {
    const { world, cluster, client } = await connected();
    cluster.recover('second', FIRST, succession);
    await world.advance(2 * TTL_MS);
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    await world.advance(2000);
    expect(acquiring.error).toMatchObject({ message: expect.stringContaining('another cluster (second, not fake)') });
    expect(acquiring.error).toMatchObject({ message: expect.stringMatching(ending) });
    expect(cluster.grants).toEqual([]);
  },
);
