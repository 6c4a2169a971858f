import type { RecoveryStanding } from '@lockd/raft/node';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { quarantineAfter, type Side } from '../../src/peers/split-brain.ts';

function side(name: string, voters: number, hasLeader: boolean, recovery?: Partial<RecoveryStanding>): Side {
  const usual = {
    source: 'lost',
    firstIndex: 100,
    isSuccessor: true,
    state: voters === 1 ? 'alone' : 'member',
  } as const;
  const standing = { voters, hasLeader, commitIndex: 1, recovery: recovery && { ...usual, ...recovery } };
  return { name, clusterId: `cluster of ${name}`, standing, listsOther: true };
}
const pending = (name: string): Side => side(name, 1, false, { state: 'pending' });
const bootstrapped = side('n1', 1, true);
const alone = side('n1', 1, true, {});

test.each<[string, Side, Side, string | undefined]>([
  [
    'a recovered node that has not served yet stops if the other has a leader',
    pending('n1'),
    side('n2', 3, true),
    'second-recovery',
  ],
  [
    'a recovered node that has not served yet stops for one that has',
    pending('n1'),
    side('n2', 1, false, {}),
    'second-recovery',
  ],
  [
    'of two recovered nodes that have not served yet, the larger name stops',
    pending('n2'),
    pending('n1'),
    'second-recovery',
  ],
  [
    'of two recovered nodes that have not served yet, the smaller name continues',
    pending('n1'),
    pending('n2'),
    undefined,
  ],
  ['a newly recovered node continues if the other has no leader', pending('n1'), side('n2', 3, false), undefined],
  [
    'a newly recovered node continues if the other is an earlier recovery without a leader',
    pending('n1'),
    side('n2', 3, false, {}),
    undefined,
  ],
  [
    'a recovered sole voter stops if the other was recovered later',
    alone,
    side('n2', 1, true, { firstIndex: 200 }),
    'second-recovery',
  ],
  [
    'a recovered sole voter continues if the other was recovered earlier',
    alone,
    side('n2', 1, true, { firstIndex: 50 }),
    undefined,
  ],
  [
    'a recovered sole voter stops if the other is a recovery with more voters',
    alone,
    side('n2', 2, true, { firstIndex: 50 }),
    'second-recovery',
  ],
  [
    'a recovered sole voter continues if the other is a later recovery without --successor',
    alone,
    side('n2', 1, true, { firstIndex: 200, isSuccessor: false }),
    undefined,
  ],
  [
    'a recovered sole voter continues if the other was recovered from a different cluster',
    alone,
    side('n2', 3, true, { source: 'other' }),
    undefined,
  ],
  ['a recovered sole voter continues if the other is the original cluster', alone, side('n2', 3, true), undefined],
  [
    'a recovered cluster of two voters continues even if the other has three',
    side('n1', 2, true, {}),
    side('n2', 3, true, {}),
    undefined,
  ],
  [
    'a bootstrapped node stops if the other dials it and has more voters',
    bootstrapped,
    side('n2', 3, true),
    'bootstrapped-again',
  ],
  ['a bootstrapped node continues if the other has no leader', bootstrapped, side('n2', 3, false), undefined],
  [
    'a bootstrapped node continues if the other has as many voters',
    side('n1', 3, true),
    side('n2', 3, true),
    undefined,
  ],
  [
    'a bootstrapped node continues if the other does not list it as a member',
    bootstrapped,
    { ...side('n2', 3, true), listsOther: false },
    undefined,
  ],
])(
  'when nodes of two different clusters meet, the split-brain check decides which one stops (case: %s)',
  (_, own, other, cause) => {
    expect(quarantineAfter(own, other, true)?.cause).toBe(cause);
  },
);

test('a newly bootstrapped node does not assume a split brain if a larger cluster dials its address to reach a differently named node', () => {
  expect(quarantineAfter(bootstrapped, side('n2', 3, true), false)).toBeUndefined();
});

test('if a lost cluster was recovered twice, as two single-node clusters, exactly one of them stops when they meet', async () => {
  const recovered = (clusterId: string): fc.Arbitrary<Side> =>
    fc
      .tuple(fc.constantFrom('n1', 'n2'), fc.constantFrom('pending', 'alone'), fc.nat(1), fc.boolean())
      .map(([name, state, firstIndex, isSuccessor]) => ({
        ...side(name, 1, state === 'alone', { state, firstIndex, isSuccessor }),
        clusterId,
      }));
  await fc.assert(
    fc.property(recovered('a'), recovered('b'), (one, other) => {
      expect([quarantineAfter(one, other, true), quarantineAfter(other, one, true)].filter(Boolean)).toHaveLength(1);
    }),
  );
});
