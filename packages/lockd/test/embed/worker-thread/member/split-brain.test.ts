import { describe, expect, test } from 'vitest';
import type { Report } from '../../../../src/embed/discovery/protocol.ts';
import {
  type Evidence,
  forkWarnings,
  isEvidence,
  type SecondLeader,
  secondLeaderAmong,
  suspectsAmong,
  verdictOn,
  verdictOnOnlyVoter,
} from '../../../../src/embed/worker-thread/member/split-brain.ts';

const cluster = { id: 'x', family: 'x', firstIndex: 10, replaces: null };
const successor = { id: 'x1', family: 'x', firstIndex: 20, replaces: 'x' };

/**
 * Builds a status report from text such as `a sole leads copy i=50 t=2`: the member's name, whether it is the sole
 * voter, leads or follows, or is a detected copy, and its last index and term.
 */
function reportOf(id: string, text: string): Report {
  const [name = '', ...words] = text.split(' ');
  const number = (key: string, otherwise: number): number =>
    Number(words.find((word) => word.startsWith(`${key}=`))?.slice(2) ?? otherwise);
  const [isServing, isSoleVoter] = [words.includes('leads'), words.includes('sole')];
  const hasLeader = isServing || words.includes('follows');
  const index = number('i', 50);
  const log = { index, isCopy: words.includes('copy'), isSoleVoter, hasLeader, isServing };
  return {
    ...{ id, client: id, directory: '/data', level: 3, state: 'ready', reason: null, warnings: [], leaderlessMs: 0 },
    ...{ cluster, name, index, term: number('t', 2), leader: isServing ? id : hasLeader ? 'leader' : null },
    members: [name, ...(isSoleVoter ? [] : ['y', 'z'])].map((each) => ({ name: each, client: null, role: 'voter' })),
    ...{ isLeaving: false, isDiskFull: false },
    log: words.includes('closed') ? null : log,
  };
}

function evidenceOf(other: Report, secondLeader?: SecondLeader): Evidence {
  return { result: { type: 'leaderless', cluster, forMs: 0, rivals: [] }, reports: [other], secondLeader };
}

/** Returns which of two instances stops its node after they have probed each other at these intervals. */
function loser(first: string, second: string, intervalsMs: readonly number[] = []): string {
  const yields = (own: Report, other: Report): boolean => {
    let found: SecondLeader | undefined;
    for (const passedMs of [0, ...intervalsMs]) found = secondLeaderAmong(own, [other], found, passedMs);
    return verdictOn(cluster, own, evidenceOf(other, found)) !== undefined;
  };
  const [one, other] = [reportOf('1', first), reportOf('2', second)];
  return [yields(one, other) && 'first', yields(other, one) && 'second'].filter(Boolean).join() || 'neither';
}

test.each([
  ['a sole leads copy i=90', 'a sole leads', 'first'],
  ['a sole', 'a sole leads copy i=90', 'second'],
  ['a sole leads t=9', 'a sole leads i=51', 'first'],
  ['a sole copy', 'a sole leads copy', 'first'],
  ['a sole', 'a sole', 'second'],
  ['a sole leads', 'a follows copy', 'first'],
  ['a sole leads copy i=90', 'a follows', 'first'],
  ['a sole leads i=90', 'a leads copy', 'second'],
  ['a sole i=90', 'a follows copy', 'second'],
  ['a i=90', 'a follows', 'first'],
  ['a', 'a follows copy', 'first'],
  ['a', 'a copy i=51', 'first'],
  ['a copy', 'a', 'first'],
  ['a', 'a sole leads copy i=51', 'first'],
  ['a follows copy', 'a follows', 'neither'],
  ['a sole copy', 'a sole closed', 'neither'],
])(
  'if two instances run on copies of one member\'s data directory, their states decide which one stops (states "%s" and "%s", stopping: %s)',
  (first, second, expected) => {
    expect(loser(first, second)).toBe(expected);
  },
);

describe('the split-brain check between two members of one cluster', () => {
  test.each([
    ['a sole copy', 'b leads t=3', 'first'],
    ['a sole leads', 'b leads t=3', 'first'],
    ['a copy', 'b leads t=3', 'first'],
    ['y copy', 'b leads t=3', 'neither'],
    ['a', 'b leads t=3', 'neither'],
    ['a leads', 'b leads t=3', 'neither'],
    ['a sole leads copy t=3', 'b leads t=3', 'neither'],
    ['a sole leads t=4', 'b leads t=3', 'neither'],
    ['a sole leads', 'b follows t=3', 'neither'],
  ])(
    'in a suspected split brain, the states of two members decide whether one stops immediately (states "%s" and "%s", stopping: %s)',
    (first, second, expected) => {
      expect(loser(first, second)).toBe(expected);
    },
  );

  const SECONDS = [1000, 1000, 1000, 1000, 1000];

  test.each([
    ['a sole leads t=4', 'b leads t=3', 'first'],
    ['a sole leads copy i=90 t=4', 'b leads t=3', 'first'],
    ['a sole leads i=90', 'b leads t=3', 'second'],
    ['a leads', 'b leads i=51', 'first'],
    ['a sole leads copy i=90', 'b sole leads', 'first'],
    ['a follows', 'b leads', 'neither'],
  ])(
    'in a suspected split brain, the states of two members decide whether one stops after 5 s (states "%s" and "%s", stopping: %s)',
    (first, second, expected) => {
      expect(loser(first, second, SECONDS)).toBe(expected);
    },
  );

  test('a member that is taking over as the only voter does not stop because its report still has the term of an earlier leader', () => {
    const own = { ...reportOf('1', 'a sole t=2'), leader: 'the leader of term 2' };
    expect(verdictOn(cluster, own, evidenceOf(reportOf('2', 'b leads t=3')))).toBeUndefined();
  });

  test('a leader does not declare a split brain just because it saw a second leader once before and once after its own process stalled', () => {
    expect(loser('a sole leads t=4', 'b leads t=3', [60_000])).toBe('neither');
  });
});

test('a member stops its node when it finds that its cluster has been replaced', () => {
  const result = { type: 'leader', cluster: successor, leader: 'new', rivals: [] } satisfies Evidence['result'];
  const verdict = verdictOn(cluster, reportOf('1', 'a leads'), { result, reports: [], secondLeader: undefined });
  expect(verdict).toEqual({ cause: 'replaced', reason: 'cluster x1 has replaced cluster x' });
});

test('the first node of a replacement cluster keeps running although an earlier discovery result still shows the old cluster', () => {
  const own = { ...reportOf('1', 'a sole'), cluster: successor };
  expect(verdictOn(successor, own, evidenceOf(reportOf('2', 'b')))).toBeUndefined();
});

test('an instance checks for a split brain only if another instance reports a replacement cluster, the same member name or a second leader', () => {
  const own = reportOf('1', 'a leads');
  const stranger = { ...reportOf('2', 'a leads'), cluster: { ...successor, family: 'y', replaces: 'y' } };
  const callers = [{ ...stranger, cluster: successor }, reportOf('2', 'a'), reportOf('2', 'b leads')];
  expect(callers.map((caller) => isEvidence(own, caller))).toEqual([true, true, true]);
  expect([own, stranger, reportOf('2', 'b follows')].filter((caller) => isEvidence(own, caller))).toEqual([]);
});

test('an instance checks for a split brain if another instance reports a cluster that has replaced its own, even if the two clusters share no ancestor ID', () => {
  const own = { ...reportOf('1', 'a leads'), cluster: successor };
  const caller = { ...reportOf('2', 'b leads'), cluster: { id: 'x2', family: 'x1', firstIndex: 30, replaces: 'x1' } };
  expect([isEvidence(own, caller), isEvidence(caller, own)]).toEqual([true, false]);
});

test('an embedded instance warns about, and keeps checking, another instance that keeps running on a copy of its data directory', () => {
  const [own, copy] = [reportOf('1', 'a sole leads i=51'), reportOf('2', 'a sole leads')];
  expect(suspectsAmong(own, [copy, reportOf('3', 'b follows')])).toEqual(['2', 'leader']);
  expect(forkWarnings(own, evidenceOf(copy))).toEqual([expect.stringContaining('at 2 runs a copy')]);
});

test.each([
  ['has committed beyond its log', 'b i=51', { commitIndex: 51 }, 'restored'],
  ['has a longer log that is not committed', 'b i=60', { commitIndex: 50 }, undefined],
  ['is ahead in another cluster', 'b i=51', { commitIndex: 51, clusterId: 'other' }, undefined],
  ['is ahead as its twin', 'a i=51', { commitIndex: 51, name: 'a' }, undefined],
  ['is ahead, and leads', 'b leads i=51', { commitIndex: 51 }, undefined],
])('an only voter decides whether it was restored, if another instance %s', (_, other, commit, cause) => {
  const evidence = { reports: [reportOf('2', other)], commits: [{ name: 'b', clusterId: 'x', ...commit }] };
  expect(verdictOnOnlyVoter(50, reportOf('1', 'a sole'), evidence)?.cause).toBe(cause);
});

test.each([
  [2, 3, 1000],
  [4, 3, 0],
  [2, 5, 0],
])('separate leader changes do not add up to a fork (terms 2 and 3, then %i and %i)', (ownTerm, otherTerm, forMs) => {
  const probe = (own: number, other: number, previous?: SecondLeader): SecondLeader | undefined =>
    secondLeaderAmong(reportOf('1', `a leads t=${own}`), [reportOf('2', `b leads t=${other}`)], previous, 1000);
  expect(probe(ownTerm, otherTerm, probe(2, 3))?.forMs).toBe(forMs);
});
