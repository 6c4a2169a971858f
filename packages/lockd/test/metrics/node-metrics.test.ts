import { expect, test } from 'vitest';
import { DistantNodes } from '../support/distant-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];

/** Starts three nodes with a round trip of 20 ms. `valueOf` reads one series of a node, by default of the leader. */
async function started() {
  const nodes = await DistantNodes.start(10);
  const client = await nodes.connect();
  const [follower, other] = NAMES.filter((name) => name !== nodes.leader) as [string, string];
  const valueOf = (series: string, name = nodes.leader as string): number | undefined => {
    const lines = nodes.node(name).service.metrics().split('\n');
    const line = lines.find((each) => each.startsWith(`${series} `));
    return line === undefined ? undefined : Number(line.slice(series.length));
  };
  /** Returns the number and the sum of the observations that `work` adds to a histogram. */
  const observed = async (histogram: string, work: () => Promise<unknown>, name?: string) => {
    const read = (part: string): number => valueOf(`${histogram}_${part}`, name) as number;
    const before = { count: read('count'), sum: read('sum') };
    await work();
    return { count: read('count') - before.count, seconds: Number((read('sum') - before.sum).toFixed(3)) };
  };
  return { nodes, client, follower, other, valueOf, observed };
}

test('every node measures the round-trip time to each peer, even between idle followers', async () => {
  const { nodes, follower, other, valueOf } = await started();
  for (const name of NAMES) {
    const views = nodes.node(name).service.status().memberViews ?? [];
    expect(views.map(({ roundTripMs }) => roundTripMs)).toEqual(NAMES.map((peer) => (peer === name ? null : 20)));
  }
  const below = (le: number) => valueOf(`lockd_peer_round_trip_seconds_bucket{peer="${other}",le="${le}"}`, follower);
  expect(below(0.01)).toBe(0);
  expect(below(0.025)).toBeGreaterThan(3);
});

test('lockd_commit_seconds records a commit latency of one round trip for each entry, on the leader only', async () => {
  const { nodes, client, follower, valueOf, observed } = await started();
  await nodes.result(client.acquire('first'));
  await nodes.pass(100);
  const acquires = () => nodes.result(Promise.all(['a', 'b', 'c'].map((name) => client.acquire(name))));
  expect(await observed('lockd_commit_seconds', acquires)).toEqual({ count: 3, seconds: 0.06 });
  expect(valueOf('lockd_commit_seconds_count', follower)).toBe(0);
});

test('a follower’s hung disk shows in its status at once, and in lockd_log_sync_seconds afterwards, but not as network latency', async () => {
  const { nodes, client, follower, valueOf, observed } = await started();
  const { disk, service } = nodes.node(follower);
  const { seconds } = await observed(
    'lockd_log_sync_seconds',
    async () => {
      disk.holdSyncs();
      await nodes.result(client.acquire('payroll'));
      await nodes.pass(3000);
      expect(service.status().syncMs).toBeGreaterThan(3000);
      const { memberViews } = nodes.node(nodes.leader as string).service.status();
      const view = memberViews?.find(({ name }) => name === follower);
      expect(view).toMatchObject({ roundTripMs: 20, lag: valueOf(`lockd_member_lag_entries{member="${follower}"}`) });
      expect(view?.lag).toBeGreaterThan(0);
      expect(valueOf('lockd_failure_tolerance')).toBe(0);
      disk.releaseSyncs();
      await nodes.pass(500);
    },
    follower,
  );
  expect(seconds).toBeCloseTo(3, 1);
  expect(valueOf(`lockd_member_lag_entries{member="${follower}"}`)).toBe(0);
  expect(valueOf('lockd_failure_tolerance')).toBe(1);
});

test('after the leader of three nodes dies, lockd_leader_changes_total is 1 and lockd_failure_tolerance is 0', async () => {
  const { nodes, follower, other, valueOf } = await started();
  const dead = nodes.leader as string;
  expect([valueOf('lockd_leader_changes_total'), valueOf('lockd_failure_tolerance', follower)]).toEqual([0, undefined]);
  nodes.kill(dead);
  await nodes.pass(5000);
  expect([follower, other].map((name) => valueOf('lockd_leader_changes_total', name))).toEqual([1, 1]);
  expect(valueOf('lockd_failure_tolerance')).toBe(0);
  expect(nodes.node(nodes.leader as string).service.status().memberViews).toContainEqual(
    expect.objectContaining({ name: dead, isConnected: false, lag: null, roundTripMs: null }),
  );
});

test('a new leader’s lock hold and wait metrics include the time before its election, and contain no lock name', async () => {
  const { nodes, client, valueOf } = await started();
  const other = await nodes.connect();
  const lock = await nodes.result(client.acquire('payroll'));
  await nodes.pass(10_000);
  const waiting = other.acquire('payroll', { wait: Number.POSITIVE_INFINITY });
  await nodes.pass(1000);
  nodes.kill(nodes.leader as string);
  await nodes.pass(19_000);
  expect(valueOf('lockd_oldest_waiter_seconds')).toBeCloseTo(20, 0);
  await nodes.result(Promise.all([lock.release(), waiting]));
  expect([valueOf('lockd_wait_seconds_count'), valueOf('lockd_hold_seconds_count')]).toEqual([1, 1]);
  expect(valueOf('lockd_wait_seconds_sum')).toBeCloseTo(20, 0);
  expect(valueOf('lockd_hold_seconds_sum')).toBeCloseTo(30, 0);
  expect(valueOf('lockd_oldest_waiter_seconds')).toBe(0);
  expect(nodes.node(nodes.leader as string).service.metrics()).not.toContain('payroll');
});

test('lockd_holds_ended_total counts ended locks by cause on every node, and counts client.close() as a release', async () => {
  const { nodes, client, follower, valueOf } = await started();
  const thief = await nodes.connect();
  await nodes.result(client.keyed.acquire('a', { lease: '500ms' }));
  await nodes.result(Promise.all([client.acquire('b'), client.acquire('c')]));
  await nodes.result(thief.acquire('b', { steal: true }));
  await nodes.pass(2000);
  await nodes.result(client.close({ force: true }));
  const countsOn = (name?: string) =>
    ['released', 'lease-expired', 'stolen', 'session-ended'].map((cause) =>
      valueOf(`lockd_holds_ended_total{cause="${cause}"}`, name),
    );
  expect(countsOn()).toEqual([1, 1, 1, 0]);
  expect(countsOn(follower)).toEqual([1, 1, 1, 0]);
});
