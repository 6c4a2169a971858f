import { expect, test } from 'vitest';
import { type HistoryEvent, longestGapMs, violationsIn } from '../src/embedded/history.ts';

/** Parses a compact history: `+a1@5` is a grant of lock `a` with token 1 at 5 ms, and `-a1` is its release. */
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
] as const)(
  'the benchmark’s lock safety checker reads the sequence of grants (+) and releases (-) %s, and reports exactly the violations %j',
  ([text, violations]) => {
    expect(violationsIn(history(text))).toEqual(violations);
  },
);

test('the longest gap between grants is computed per lock, and ignores gaps that ended before the measurement began', () => {
  expect(longestGapMs(history('+a1@0 +a2@900 +b3@950 +b4@1100 +a5@1200 +b6@1250'), 1000)).toBe(300);
});
