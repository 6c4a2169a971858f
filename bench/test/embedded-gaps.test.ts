import { expect, test } from 'vitest';
import { type HistoryEvent, longestGapMs, violationsIn } from '../src/embedded/history.ts';

/** `+a1@5` is the grant of `a` with token 1 after 5 ms, and `-a1` its release. */
function history(text: string): HistoryEvent[] {
  return text.split(' ').map((word) => {
    const [, sign, name = '', token, atMs = 0] = /^([+-])(\D)(\d+)(?:@(\d+))?$/.exec(word) ?? [];
    return { type: sign === '+' ? 'grant' : 'release', name, token: Number(token), atMs: Number(atMs), pid: 1 };
  });
}

test.for([
  ['+a1 +b2 -a1 +a3 -b2', []],
  ['+a1 +a2 -a1', ['a: token 2 was granted while 1 was held']],
  ['+a2 -a2 +a1', ['a: token 1 follows 2']],
  ['+a2 -a2 +a2', ['a: token 2 follows 2']],
] as const)('the history %s has the violations %j', ([text, violations]) => {
  expect(violationsIn(history(text))).toEqual(violations);
});

test('a gap is measured for each name, and only if it ends during the event', () => {
  expect(longestGapMs(history('+a1@0 +a2@900 +b3@950 +b4@1100 +a5@1200 +b6@1250'), 1000)).toBe(300);
});
