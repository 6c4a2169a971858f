import { type Configuration, nodeId } from '@lockd/raft';
import { Chance } from '@lockd/raft/testing';
import { expect, test } from 'vitest';
import type { RaftChecker } from '../../src/sim/raft/checker.ts';
import { drawCore } from '../../src/sim/raft/core.ts';
import { Losses } from '../../src/sim/raft/losses.ts';
import type { Member } from '../../src/sim/raft/member.ts';

function configurationOf(...voters: string[]): Configuration {
  return { voters: voters.map(nodeId), outgoing: [], learners: [], learnersNext: [], autoLeave: false };
}

test('the nodes that the simulator heals are also a quorum of a membership change that is on no disk yet', () => {
  const nodes = ['empty', 'n1', 'n2', 'n3'].map(
    (id) => ({ id, durable: { lastIndex: id === 'empty' ? 0 : 9 } }) as unknown as Member,
  );
  const checker = {
    hasLed: true,
    possibleConfigurations: () => [configurationOf('n1', 'n2', 'n3')],
    committedTerm: () => undefined,
  } as unknown as RaftChecker;
  const losses = new Losses(checker, nodes);
  losses.proposed({ index: 10, term: 2, configuration: configurationOf('empty', 'n1', 'n2', 'n3') });

  for (let seed = 1; seed <= 20; seed++) {
    const healed = drawCore(nodes, losses, checker, Chance.of(seed, 'core'))?.map(({ id }) => id);
    expect(healed).toEqual(expect.arrayContaining(['n1', 'n2', 'n3']));
  }
});
