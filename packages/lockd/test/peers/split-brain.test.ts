import type { RecoveryStanding } from '@lockd/raft/node';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { quarantineAfter, type Side } from '../../src/peers/split-brain.ts';

function side(name: string, voters: number, hasLeader: boolean, recovery?: Partial<RecoveryStanding>): Side {
  const usual = {
    source: 'lost',
    firstIndex: 100,
    isSuccessor: true,
    state: voters === 1 ? 'alone' : 'member',
  } as const;
  const standing = { voters, hasLeader, recovery: recovery && { ...usual, ...recovery } };
  return { name, clusterId: `cluster of ${name}`, standing, listsOther: true };
}
const pending = (name: string): Side => side(name, 1, false, { state: 'pending' });
const bootstrapped = side('n1', 1, true);
const alone = side('n1', 1, true, {});

test.each<[string, Side, Side, string | undefined]>([
  ['pending, meeting a cluster with a leader', pending('n1'), side('n2', 3, true), 'second-recovery'],
  ['pending, meeting an active recovered node', pending('n1'), side('n2', 1, false, {}), 'second-recovery'],
  ['pending, meeting a pending node with a smaller name', pending('n2'), pending('n1'), 'second-recovery'],
  ['pending, meeting a pending node with a larger name', pending('n1'), pending('n2'), undefined],
  ['pending, meeting a survivor without a leader', pending('n1'), side('n2', 3, false), undefined],
  ['pending, meeting a survivor of an earlier recovery', pending('n1'), side('n2', 3, false, {}), undefined],
  ['a sole voter, meeting a later recovery', alone, side('n2', 1, true, { firstIndex: 200 }), 'second-recovery'],
  ['a sole voter, meeting an earlier recovery', alone, side('n2', 1, true, { firstIndex: 50 }), undefined],
  [
    'a sole voter, meeting a recovery with more voters',
    alone,
    side('n2', 2, true, { firstIndex: 50 }),
    'second-recovery',
  ],
  [
    'a sole voter, meeting a later drill',
    alone,
    side('n2', 1, true, { firstIndex: 200, isSuccessor: false }),
    undefined,
  ],
  ['a sole voter, meeting a recovery of another cluster', alone, side('n2', 3, true, { source: 'other' }), undefined],
  ['a sole voter, meeting the lost cluster', alone, side('n2', 3, true), undefined],
  ['one of two recovered voters, meeting three', side('n1', 2, true, {}), side('n2', 3, true, {}), undefined],
  ['bootstrapped, dialled by a cluster with more voters', bootstrapped, side('n2', 3, true), 'bootstrapped-again'],
  ['bootstrapped, dialled by a node without a leader', bootstrapped, side('n2', 3, false), undefined],
  ['bootstrapped, dialled by a cluster of its size', side('n1', 3, true), side('n2', 3, true), undefined],
  ['bootstrapped, and no member there', bootstrapped, { ...side('n2', 3, true), listsOther: false }, undefined],
])('the quarantine decision for a node that is %s', (_, own, other, cause) => {
  expect(quarantineAfter(own, other, true)?.cause).toBe(cause);
});

test('a bootstrapped node keeps serving if the other cluster dials another name at its address', () => {
  expect(quarantineAfter(bootstrapped, side('n2', 3, true), false)).toBeUndefined();
});

test('of two sole voters that were recovered from one cluster, exactly one stops', () => {
  const recovered = (clusterId: string): fc.Arbitrary<Side> =>
    fc
      .tuple(fc.constantFrom('n1', 'n2'), fc.constantFrom('pending', 'alone'), fc.nat(1), fc.boolean())
      .map(([name, state, firstIndex, isSuccessor]) => ({
        ...side(name, 1, state === 'alone', { state, firstIndex, isSuccessor }),
        clusterId,
      }));
  fc.assert(
    fc.property(recovered('a'), recovered('b'), (one, other) => {
      expect([quarantineAfter(one, other, true), quarantineAfter(other, one, true)].filter(Boolean)).toHaveLength(1);
    }),
  );
});
