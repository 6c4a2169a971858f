import { expect, test } from 'vitest';
import { SCENARIOS } from './scenarios.ts';
import { searchEverySchedule } from './search.ts';

test.for(Object.entries(SCENARIOS))(
  'every schedule of the Raft core is safe with %s (guarantees 1 and 9)',
  ([, scenario]) => {
    const { fault, schedule, states } = searchEverySchedule(scenario);
    expect(fault, `The shortest failing schedule:\n${schedule.join('\n')}\n`).toBeUndefined();
    // A setup that leaves nothing to explore would pass too.
    expect(states).toBeGreaterThan(100);
  },
);

test('the search reports the shortest schedule in which a lost disk breaks a promise', () => {
  const actions = [
    ['a', 'timeout'],
    ['b', 'lose-disk'],
  ] as const;
  expect(searchEverySchedule({ voters: 'abc', setup: [], actions })).toMatchObject({
    fault: 'a leader counts an entry that a member has not stored',
    schedule: [
      'a: timeout',
      'a>b t2 vote? (transfer) log 1/1',
      'b>a t2 vote granted',
      'a>b t2 append after 1/1 +1 commit 1',
      'b>a t2 appended 2',
      'b: lose-disk',
    ],
  });
});
