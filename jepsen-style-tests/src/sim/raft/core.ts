import { quorumVote } from '@lockd/raft';
import type { Chance } from '@lockd/raft/testing';
import type { RaftChecker } from './checker.ts';
import type { Losses } from './losses.ts';
import type { Member } from './member.ts';

/**
 * The name of the counter for runs in which faults destroyed the data of a quorum. Such runs cannot recover, so they
 * are checked for safety but not for liveness.
 */
export const NOT_JUDGED = 'liveness not judged: no quorum is left';

/**
 * Chooses the nodes to heal at the end: a quorum of every configuration that may be in force, and sometimes a few more.
 * Returns `undefined` if no such quorum exists. That happens if members were removed after others lost their data, so
 * that the lost ones are no longer a minority.
 */
export function drawCore<Node extends Member>(
  nodes: readonly Node[],
  { lost, undecided }: Losses<Node>,
  checker: RaftChecker,
  chance: Chance,
): Node[] | undefined {
  const configurations = [...checker.possibleConfigurations(), ...undecided];
  let core = nodes.filter((node) => !lost.has(node));
  // The cluster has not bootstrapped yet, and the bootstrap may need any of the nodes.
  if (configurations.length === 0) return core;
  if (!checker.hasLed) return lost.size === 0 ? core : undefined;
  const suffices = (some: readonly Node[]): boolean =>
    configurations.every(
      (configuration) =>
        quorumVote(configuration, (id) => some.some((node) => node.id === id && node.durable.lastIndex > 0)) === 'won',
    );
  if (!suffices(core)) return undefined;
  for (const node of chance.sample(core, chance.below(core.length))) {
    const smaller = core.filter((other) => other !== node);
    if (suffices(smaller)) core = smaller;
  }
  return core;
}
