import { expect, test } from 'vitest';
import { HotNames } from '../../src/diagnostics/hot-names.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { LockRequest } from '../../src/lock-table/state/lock-request.ts';
import type { PollCounts } from '../../src/peers/health-report.ts';
import type { EntryTimes } from '../../src/support/entry-times.ts';
import { tableAt } from '../lock-table/table-fixture.ts';
import { FakeClock } from '../support/fake-clock.ts';

const request = (name: string, waitedMs = 0) => ({ name, order: waitedMs }) as LockRequest;

function setUp(peers: readonly PollCounts[] = []) {
  const clock = new FakeClock(123_456);
  const times = { longIndex: 0, ageOf: (index: number) => index } as unknown as EntryTimes;
  return { clock, hot: new HotNames(clock, times, tableAt(LATEST_LEVEL), () => peers) };
}

test('a report adds up the intervals of the last minute', () => {
  const { clock, hot } = setUp();
  for (const waitedMs of [7, 90_000]) {
    hot.polled('a');
    hot.foundBusy('a');
    hot.waited(request('a', waitedMs));
    clock.advance(10_000);
  }
  expect(hot.report('', 'wait', 9)).toMatchObject({ windowMs: 20_000, names: [{ waitMs: 60_007, busy: 4 }] });
  clock.advance(41_000);
  expect(hot.pollCount('a')).toBe(1);
  expect(hot.report('', 'wait', 9)).toMatchObject({ windowMs: 51_000, names: [{ waitMs: 60_000, busy: 2 }] });
});

test.each([
  ['wait', ['x:waited', 'x:busy', 'x:granted']],
  ['grants', ['x:granted', 'x:waited', 'x:busy']],
] as const)('the order by %s lists the visible names under the prefix as %j', (order, expected) => {
  const { hot } = setUp();
  for (const name of ['x:busy', 'x:hidden', 'y:other']) hot.foundBusy(name);
  hot.granted(request('x:granted'));
  hot.waited(request('x:waited', 5));
  expect(hot.report('x:', order, 9, (name) => name !== 'x:hidden').names.map(({ name }) => name)).toEqual(expected);
});

test('the polls of peers are added to the node’s own', () => {
  const { hot } = setUp([{ names: [['x:a', 5]], prefixes: [['x:', 8]] }]);
  hot.polled('x:a');
  expect([hot.pollCount('x:a'), hot.report('', 'wait', 9)]).toMatchObject([
    6,
    { names: [{ busy: 6 }], prefixes: [{ busy: 9 }] },
  ]);
});

test('the polls that a node shares are sorted, and computed at most once a second', () => {
  const { clock, hot } = setUp();
  clock.advance(9500);
  hot.polled('a');
  const shared = [0, 999, 1].map((ms) => (clock.advance(ms), hot.polled('b'), hot.ownPolls()?.names.join(' ')));
  expect(shared).toEqual(['a,1 b,1', 'a,1 b,1', 'b,3 a,1']);
});

test('a busy name survives many rare ones, and only counts that may have lost events are estimates', () => {
  const { hot } = setUp();
  for (let number = 0; number < 600; number++) {
    hot.foundBusy(`rare${number}`);
    if (number >= 500) hot.foundBusy('early');
    if (number >= 590) hot.foundBusy('late');
  }
  const { names } = hot.report('', 'wait', 1000);
  expect(names.length).toBeLessThan(512);
  expect(names.slice(0, 2).map(({ busy, estimates }) => [busy, estimates?.includes('busy')])).toEqual([
    [100, undefined],
    [10, true],
  ]);
});
