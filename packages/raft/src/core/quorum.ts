import type { Configuration } from './configuration.ts';
import type { NodeId } from './ids.ts';

/** The outcome of an election. `pending` means that the missing votes can still decide it either way. */
export type VoteResult = 'won' | 'lost' | 'pending';

/**
 * Returns the largest index that a majority of `voters` has reached. An undefined index counts as 0. Returns `Infinity`
 * if there are no voters, so that the empty half of a non-joint configuration does not lower the minimum.
 */
export function majorityIndex(voters: readonly NodeId[], indexOf: (node: NodeId) => number | undefined): number {
  const count = voters.length;
  if (count === 0) return Infinity;
  // Insertion sort, ascending. The lists are short, and `sort` would need a comparator.
  const sorted: number[] = [];
  for (const voter of voters) {
    const value = indexOf(voter) ?? 0;
    let position = sorted.length;
    sorted.push(value);
    while (position > 0 && (sorted[position - 1] as number) > value) {
      sorted[position] = sorted[position - 1] as number;
      position -= 1;
    }
    sorted[position] = value;
  }
  return sorted[count - (Math.floor(count / 2) + 1)] as number;
}

/**
 * Counts the votes (§5.2). Returns `won` if there are no voters, so that the empty half of a non-joint configuration
 * never blocks an election.
 */
export function majorityVote(voters: readonly NodeId[], voteOf: (node: NodeId) => boolean | undefined): VoteResult {
  const needed = Math.floor(voters.length / 2) + 1;
  if (voters.length === 0) return 'won';
  let granted = 0;
  let missing = 0;
  for (const voter of voters) {
    const vote = voteOf(voter);
    if (vote === true) granted += 1;
    else if (vote === undefined) missing += 1;
  }
  if (granted >= needed) return 'won';
  return granted + missing >= needed ? 'pending' : 'lost';
}

/**
 * Returns the largest number that a quorum has reached. In a joint configuration both majorities must have reached it
 * (§6). Learners do not count. An undefined number counts as 0. Returns 0 if there are no voters.
 */
export function quorumIndex(configuration: Configuration, indexOf: (node: NodeId) => number | undefined): number {
  const { voters, outgoing } = configuration;
  if (voters.length === 0) return 0;
  return Math.min(majorityIndex(voters, indexOf), majorityIndex(outgoing, indexOf));
}

/**
 * Returns the vote of a quorum. In a joint configuration, both majorities are needed to win, and losing one of them
 * loses the vote.
 */
export function quorumVote(configuration: Configuration, voteOf: (node: NodeId) => boolean | undefined): VoteResult {
  if (configuration.voters.length === 0) return 'lost';
  const incoming = majorityVote(configuration.voters, voteOf);
  const outgoing = majorityVote(configuration.outgoing, voteOf);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}
