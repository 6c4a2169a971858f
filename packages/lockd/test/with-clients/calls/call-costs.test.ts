import type { ConnectOptions, LockClient } from '@lockd/client';
import { beforeAll, describe, expect, test } from 'vitest';
import { DistantNodes } from '../../support/distant-nodes.ts';

/*
 * Fixes how many round trips (R) and syncs (S) each call waits for, one after another. Timers last whole milliseconds,
 * so with these times, the last three digits of a duration show both counts, and the others any timer.
 */
const HOP_US = 1001;
const SYNC_US = 3100;
/** Long enough for the writes that follow a call to end. */
const REST_MS = 50;

function costOf(us: number): string {
  const hops = us % 100;
  const syncs = Math.floor((us % 1000) / 100);
  const terms = { R: hops / 2, S: syncs, ms: (us - hops * HOP_US - syncs * SYNC_US) / 1000 };
  return Object.entries(terms)
    .flatMap(([unit, count]) => (count === 0 ? [] : [`${count === 1 ? '' : count}${unit}`]))
    .join(' + ');
}

const PLACES = ['the only node', 'the leader', 'a follower', 'a machine without a node'] as const;
type Costs = readonly [string, string, string, string];
const ONE_COMMIT: Costs = ['S', 'R + S', '2R + S', '2R + S'];
const TWO_COMMITS: Costs = ['2S', '2R + 2S', '4R + 2S', '4R + 2S'];
const THREE_COMMITS: Costs = ['3S', '3R + 3S', '6R + 3S', '6R + 3S'];

const nothing = (): void => {};

describe.each(PLACES)('on %s', (place) => {
  const column = PLACES.indexOf(place);
  let nodes: DistantNodes;
  let connect: (options?: ConnectOptions) => Promise<LockClient>;
  let locks: LockClient;
  let unawaited: LockClient;
  /** Another process. It is not on the leader, unless that is the only node. */
  let other: LockClient;

  beforeAll(async () => {
    const names = place === 'the only node' ? ['n1'] : ['n1', 'n2', 'n3'];
    nodes = await DistantNodes.start(HOP_US / 1000, 1, { names, syncUs: SYNC_US });
    const leader = nodes.leader as string;
    const [follower = leader, second = leader] = names.filter((name) => name !== leader);
    connect = (options) =>
      place === 'a machine without a node'
        ? nodes.connect(undefined, { ...options, endpoints: [`ws://${leader}`] })
        : nodes.connectWithin(place === 'a follower' ? follower : leader, options);
    locks = await connect();
    unawaited = await connect({ awaitRelease: false });
    other = await nodes.connectWithin(second);
    await nodes.result(other.acquire('held'));
    await nodes.result(other.once('done', { key: 'k', keep: '1d' }, nothing));
  });

  async function measure(call: () => Promise<unknown>): Promise<string> {
    await nodes.pass(REST_MS);
    const begunUs = nodes.nowUs;
    return costOf((await nodes.result(call().then(() => nodes.nowUs))) - begunUs);
  }

  test.each<[string, Costs, (name: string) => Promise<unknown>]>([
    ["the function's start", ONE_COMMIT, (name) => new Promise((start) => void locks.withLock(name, start))],
    ['acquireAll', ONE_COMMIT, () => locks.acquireAll(['a', 'b', 'c'])],
    ['withLock', TWO_COMMITS, (name) => locks.withLock(name, nothing)],
    ['withPermit', TWO_COMMITS, (name) => locks.semaphore(name, { limit: 3 }).withPermit(nothing)],
    ['withLock with awaitRelease: false', ONE_COMMIT, (name) => unawaited.withLock(name, nothing)],
    [
      'three calls in a row with awaitRelease: false',
      THREE_COMMITS,
      async (name) => {
        for (let call = 0; call < 3; call++) await unawaited.withLock(name, nothing);
      },
    ],
    ['tryLock of a held lock', ONE_COMMIT, () => locks.tryLock('held')],
    ['once for a job that is done', ONE_COMMIT, () => locks.once('done', { key: 'k', keep: '1d' }, nothing)],
    ['once for a new job', TWO_COMMITS, (name) => locks.once(name, { key: 'k', keep: '1d' }, nothing)],
    // The connection to the leader and the hello take a round trip each. TCP and TLS would add two more.
    [
      "a new client's first grant",
      ['2S', '2R + 2S', '6R + 2S', '6R + 2S'],
      async (name) => (await connect()).acquire(name),
    ],
  ])('the cost of %s is fixed', async (name, costs, call) => {
    expect(await measure(() => call(name))).toBe(costs[column]);
  });

  test.each<[string, Costs, () => LockClient]>([
    ['within the process', ONE_COMMIT, () => locks],
    ['to another process', ['S', '1.5R + S', '2R + S', '2R + S'], () => other],
  ])('the cost of a handoff %s is fixed', async (name, costs, waiter) => {
    const held = await nodes.result(locks.acquire(name));
    const next = waiter().acquire(name);
    const handOff = (): Promise<unknown> => {
      void held.release();
      return next;
    };
    expect(await measure(handOff)).toBe(costs[column]);
  });

  test('a quiet withLock costs the leader three syncs: the grant, the release and the marker', async () => {
    const { disk } = nodes.node(nodes.leader as string);
    await nodes.pass(REST_MS);
    const before = disk.syncs;
    await nodes.result(locks.withLock('quiet', nothing));
    await nodes.pass(REST_MS);
    expect(disk.syncs - before).toBe(3);
  });
});

describe('the rates in docs/reference/limits.md, with R = 1 ms and S = 2 ms', () => {
  async function start(): Promise<{ nodes: DistantNodes; leaderFirst: string[] }> {
    const nodes = await DistantNodes.start(0.5, 1, { syncUs: 2000 });
    return { nodes, leaderFirst: [...new Set([nodes.leader as string, 'n1', 'n2', 'n3'])] };
  }

  test.each([
    [20, 61],
    [200, 399],
  ])('%i calls a second cost the busiest voter %i syncs', async (calls, expected) => {
    const { nodes, leaderFirst } = await start();
    const locks = await nodes.connectWithin(leaderFirst[1] as string);
    await nodes.pass(REST_MS);
    const disks = leaderFirst.map((name) => nodes.node(name).disk).map((disk) => ({ disk, before: disk.syncs }));
    for (let call = 0; call < calls; call++) {
      void locks.withLock(`name ${call}`, nothing);
      await nodes.pass(1000 / calls);
    }
    expect(Math.max(...disks.map(({ disk, before }) => disk.syncs - before))).toBe(expected);
  });

  test.each([
    ['every instance', 200, 0],
    ['the followers', 167, 1],
  ])('with callers on %s, one name serves %i holders a second', async (_, expected, skipped) => {
    const { nodes, leaderFirst } = await start();
    const clients: LockClient[] = [];
    for (const name of leaderFirst.slice(skipped)) clients.push(await nodes.connectWithin(name));
    let holders = 0;
    const work = async (): Promise<void> => {
      await nodes.sleep(1);
      holders += 1;
    };
    const compete = (locks: LockClient): void => void locks.withLock('hot', work).then(() => compete(locks));
    for (const locks of clients) compete(locks);
    await nodes.pass(REST_MS);
    holders = 0;
    await nodes.pass(1000);
    expect(holders).toBe(expected);
  });
});
