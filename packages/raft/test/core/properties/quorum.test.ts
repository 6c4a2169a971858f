import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Configuration } from '../../../src/core/configuration.ts';
import { type NodeId, nodeId } from '../../../src/core/ids.ts';
import { configurationOf, NO_MEMBERS } from '../../../src/core/membership.ts';
import { majorityIndex, quorumIndex, quorumVote } from '../../../src/core/quorum.ts';

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g'].map(nodeId);
const voters = fc.subarray(NAMES, { minLength: 1 });
const configurations: fc.Arbitrary<Configuration> = fc
  .tuple(voters, fc.oneof(fc.constant([]), voters), fc.subarray(NAMES))
  .map(([incoming, outgoing, learners]) => ({ ...NO_MEMBERS, voters: incoming, outgoing, learners }));

function subsets(list: readonly NodeId[]): NodeId[][] {
  return list.reduce<NodeId[][]>((found, node) => [...found, ...found.map((subset) => [...subset, node])], [[]]);
}

/** Enumerates every set of nodes that contains a majority of both the incoming and the outgoing voters. */
function quorumsOf({ voters: incoming, outgoing }: Configuration): NodeId[][] {
  const isMajority = (half: readonly NodeId[], set: readonly NodeId[]): boolean =>
    half.length === 0 || half.filter((node) => set.includes(node)).length * 2 > half.length;
  const everybody = [...new Set([...incoming, ...outgoing])];
  return subsets(everybody).filter((set) => isMajority(incoming, set) && isMajority(outgoing, set));
}

describe('quorum arithmetic', () => {
  test('quorumIndex returns the largest index that some quorum has reached', async () => {
    const indexes = fc.array(fc.nat(20), { minLength: 7, maxLength: 7 });
    await fc.assert(
      fc.property(configurations, indexes, (configuration, reached) => {
        const indexOf = (node: NodeId): number => reached[NAMES.indexOf(node)]!;
        const best = Math.max(...quorumsOf(configuration).map((set) => Math.min(...set.map(indexOf))));
        expect(quorumIndex(configuration, indexOf)).toBe(best);
      }),
    );
  });

  test('an election is won once a quorum has granted its votes, and lost once no quorum is possible', async () => {
    const votes = fc.array(fc.constantFrom(true, false, undefined), { minLength: 7, maxLength: 7 });
    await fc.assert(
      fc.property(configurations, votes, (configuration, cast) => {
        const voteOf = (node: NodeId): boolean | undefined => cast[NAMES.indexOf(node)];
        const quorums = quorumsOf(configuration);
        const isWon = quorums.some((set) => set.every((node) => voteOf(node) === true));
        const isOpen = quorums.some((set) => set.every((node) => voteOf(node) !== false));
        expect(quorumVote(configuration, voteOf)).toBe(isWon ? 'won' : isOpen ? 'pending' : 'lost');
      }),
    );
  });

  test('learners never count toward a quorum', () => {
    const configuration = configurationOf([nodeId('a')], [nodeId('b'), nodeId('c')]);
    expect(quorumIndex(configuration, (node) => (node === 'a' ? 1 : 9))).toBe(1);
    expect(quorumVote(configuration, (node) => (node === 'a' ? undefined : true))).toBe('pending');
  });

  test('quorumIndex() counts a voter with unknown progress as being at index 0', () => {
    const acknowledged = new Map([['a', 5]]);
    const reached = (node: NodeId): number | undefined => acknowledged.get(node);
    expect(quorumIndex(configurationOf(['a', 'b', 'c'].map(nodeId)), reached)).toBe(0);
    acknowledged.set('c', 3);
    expect(quorumIndex(configurationOf(['a', 'b', 'c'].map(nodeId)), reached)).toBe(3);
  });

  test('a Raft configuration without voters commits nothing and wins no election', () => {
    expect(quorumIndex(NO_MEMBERS, () => 9)).toBe(0);
    expect(quorumVote(NO_MEMBERS, () => true)).toBe('lost');
    expect(majorityIndex([], () => 9)).toBe(Infinity);
  });
});
