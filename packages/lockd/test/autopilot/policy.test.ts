import { nodeId } from '@lockd/raft';
import { describe, expect, test } from 'vitest';
import { type Change, type MemberView, nextChange } from '../../src/autopilot/policy.ts';

const STATES: Readonly<Record<string, Partial<MemberView>>> = {
  leaving: { leavingMs: 0 },
  overdue: { leavingMs: 1000 },
  behind: { isHealthy: false },
  quiet: { isHealthy: false, silentMs: 4999 },
  silent: { isHealthy: false, silentMs: 5000 },
  gone: { isHealthy: false, silentMs: 30_000 },
  stalled: { isHealthy: false, stalledMs: 5000 },
};

/** Reads `A B:silent c`. Voters have capital letters, and earlier members have run for longer. */
function members(text: string): MemberView[] {
  return text.split(' ').map((word, startedMs) => {
    const [name = '', state = ''] = word.split(':');
    const healthy = { isHealthy: true, silentMs: 0, stalledMs: 0, leavingMs: undefined };
    return { name: nodeId(name), isVoter: name < 'a', startedMs, ...healthy, ...STATES[state] };
  });
}

function shown(change: Change | undefined): string {
  if (change === undefined) return 'nothing';
  return `${change.type} ${change.type === 'voters' ? change.voters.toSorted().join(' ') : change.name}`;
}

const names = (text: string) => (text === '' ? [] : text.split(' ').map(nodeId));

describe('embedded instances, with A as the leader', () => {
  test.each([
    ['A B C d', '', 'nothing'],
    ['A', 'x y', 'add x'],
    ['A B C d e f g', 'x', 'nothing'],
    ['A B C d e f g:silent', 'x', 'add x'],
    ['A:leaving B:leaving C:leaving d:behind e:behind f:behind g:behind', 'x', 'add x'],
    ['A b', '', 'nothing'],
    ['A b c:behind', '', 'nothing'],
    ['A b c d', '', 'voters A b c'],
    ['d e A B C:leaving', '', 'voters A B d'],
    ['A B C:quiet d', '', 'nothing'],
    ['A B C:silent d', '', 'voters A B d'],
    ['A B C:stalled d', '', 'voters A B d'],
    ['A:leaving B:leaving C:leaving d e f', '', 'voters d e f'],
    ['A B C D', '', 'voters A B C'],
    ['A B C:leaving', '', 'nothing'],
    ['B A C:overdue', '', 'voters A'],
    ['A:overdue B:silent C d', '', 'voters C'],
    ['A:overdue b', '', 'voters b'],
    ['A B C:gone', '', 'nothing'],
    ['A:overdue B:overdue C:overdue', '', 'nothing'],
    ['A B C d:leaving', '', 'remove d'],
    ['A B C d:silent', '', 'nothing'],
    ['A B C d:gone', '', 'remove d'],
    ['A B C d e f g h', '', 'remove h'],
  ])('members %s, applicants "%s": %s', (text, applicants, expected) => {
    const view = { mode: 'seats', leader: nodeId('A'), members: members(text), applicants: names(applicants) } as const;
    expect(shown(nextChange({ ...view, ledMs: 500 }))).toBe(expected);
  });

  test('a new leader promotes nobody until leaving members have had time to announce it, but admits newcomers', () => {
    const view = { mode: 'seats', leader: nodeId('A'), ledMs: 499, members: members('A b c') } as const;
    expect(shown(nextChange({ ...view, applicants: [] }))).toBe('nothing');
    expect(shown(nextChange({ ...view, applicants: names('x') }))).toBe('add x');
  });

  test.each([
    ['A B C:silent d e f', 'voters A B d'],
    ['A B C d e f g h', 'remove h'],
  ])('members %s are ranked by their start, and not by their order in the configuration', (text, expected) => {
    const view = { mode: 'seats', leader: nodeId('A'), ledMs: 500, applicants: [] } as const;
    expect(shown(nextChange({ ...view, members: members(text).toReversed() }))).toBe(expected);
  });

  test('instances that crash in a loop do not grow the cluster without bound', () => {
    const crashed = Array.from({ length: 29 }, (_, at) => `x${at}:silent`).join(' ');
    const view = { leader: nodeId('A'), members: members(`A B C ${crashed}`), applicants: names('y') };
    expect(nextChange({ mode: 'seats', ledMs: 500, ...view })).toBeUndefined();
  });
});

describe('a standalone cluster that lists A, B and C or c', () => {
  test.each([
    ['A B C:gone', '', 'nothing'],
    ['A B C:quiet', 'C', 'nothing'],
    ['A B C:silent', 'C', 'remove C'],
    ['A B', '', 'nothing'],
    ['A B', 'c', 'add c'],
    ['A B c:behind', '', 'nothing'],
    ['A B c', '', 'voters A B c'],
    ['A B C d', '', 'nothing'],
  ])('members %s, empty "%s": %s', (text, empty, expected) => {
    const view = { mode: 'listed', members: members(text), listed: names('A B C c'), empty: names(empty) } as const;
    expect(shown(nextChange({ ...view, isEnabled: true }))).toBe(expected);
    expect(nextChange({ ...view, isEnabled: false })).toBeUndefined();
  });
});
