import { LIMITS, ROLE_METADATA } from '@lockd/client/protocol';
import { nodeId } from '@lockd/raft';
import { expect, test, vi } from 'vitest';
import { ClusterHistory } from '../../src/diagnostics/cluster-history.ts';
import type { History } from '../../src/diagnostics/history.ts';
import type { HistoryPayload } from '../../src/peers/app-payload.ts';
import { FakeClock } from '../support/fake-clock.ts';

const QUERY = { name: 'a', since: 0, until: 9000, limit: 10 };
const LOSSES = { ...QUERY, search: { isLostOnly: true } };
const hold = (token: number, more?: object) => ({
  session: token,
  handle: 1,
  token,
  mode: 'exclusive',
  since: 100,
  ...more,
});

/** Two members with these records. `collect` asks the first. */
function setUp(own: object, other: object) {
  const clock = new FakeClock(0, 9000);
  const reads = [own, other].map((records) =>
    vi.fn<History['read']>(async () => ({
      holds: [],
      current: [],
      covered: [{ since: 0, until: 9000 }],
      index: 1,
      ...records,
    })),
  );
  const members: ClusterHistory[] = reads.map((read, place) => {
    const self = nodeId(`n${place}`);
    const sendApp = (_to: unknown, payload: unknown): boolean => {
      queueMicrotask(() => members[1 - place]?.onPayload(self, payload as HistoryPayload));
      return true;
    };
    return new ClusterHistory({
      self,
      clock,
      own: { read, isHeld: () => false },
      peers: { sendApp },
    });
  });
  return { reads, collect: async (query = QUERY) => members[0]?.collect(['n1'], query) };
}

test('a member answers a search with a bounded number of rows', async () => {
  const { collect, reads } = setUp({}, {});
  expect(await collect({ ...LOSSES, limit: 1e9 })).toMatchObject({ nodes: ['n0', 'n1'] });
  expect(reads[1]).toHaveBeenCalledWith({ ...LOSSES, limit: LIMITS.maxRowsPerReport });
});

test.each([{ holds: [null] }, { covered: 1 }, { current: [1] }])('the answer %j counts as missing', async (answer) => {
  expect(await setUp({}, answer).collect()).toMatchObject({ missingNodes: ['n1'] });
});

test('at most 16 queries run at a time', async () => {
  const { collect } = setUp({}, {});
  const results = await Promise.all(Array.from({ length: 17 }, () => collect()));
  expect([results.indexOf(undefined), await collect()]).toMatchObject([16, { name: 'a' }]);
});

test('a hold that any member has seen end is not current, and an exact start replaces an approximate one', async () => {
  const own = {
    current: [hold(2), hold(3)],
    holds: [hold(1, { since: 50, until: 200, isApproximate: true })],
    index: 2,
  };
  const history = await setUp(own, { holds: [hold(2, { until: 300 }), hold(1, { until: 200 })] }).collect();
  expect(history).toMatchObject({ current: [{ token: 3 }], currentCount: 1, holds: [{ since: 200 }, { since: 100 }] });
});

test('a loss is a crash if any member has recorded one', async () => {
  const [timeout, crash] = [{}, { isCrash: true }].map((more) => ({ holds: [hold(1, { until: 200, ...more })] }));
  for (const members of [setUp(timeout!, crash!), setUp(crash!, timeout!)])
    expect(await members.collect()).toMatchObject({ holds: [{ isCrash: true }] });
});

test('shared holds overlap each other, but not the exclusive holds around them', async () => {
  const shared = [2, 3].map((session) => hold(1, { session, mode: 'shared', until: 100 + 100 * session }));
  const history = await setUp({ holds: [...shared, hold(1, { until: 200 }), hold(4, { until: 390 })] }, {}).collect();
  expect(history?.holds.map(({ since, until }) => `${since}-${until}`)).toEqual([
    '400-400',
    '200-400',
    '200-300',
    '100-200',
  ]);
});

test('a member that lacks the latest item without an owner does not add an older one', async () => {
  const search = { isLostOnly: false, unownedAfter: '', unownedLimit: 1 };
  const query = { ...QUERY, name: 'a/', search };
  const answer = (name: string, token: number) => ({
    holds: [hold(token, { name, until: 200, metadata: { [ROLE_METADATA.item]: '1' } })],
    minRank: token,
  });
  expect(await setUp(answer('a/1', 1), answer('a/2', 2)).collect(query)).toMatchObject({ holds: [{ name: 'a/2' }] });
});
