import { withoutSecrets } from '@lockd/client/portable';
import type { NodeStatus } from '@lockd/client/protocol';
import type { NodeAnswer } from '../../support/node-connection.ts';

/** The status of a member that leads, or follows a leader, and the address at which it responded. */
interface Witness extends NodeStatus {
  readonly address: string;
}

/**
 * Describes two leaders that one Raft log cannot have together, or resolves to undefined if the answers prove none.
 * Those are two leaders of one term, or a leader that still has a quorum after a later one was elected.
 */
export async function findRivalLeaders(
  answers: ReadonlyMap<string, NodeAnswer>,
  askAgain: (address: string) => Promise<NodeAnswer>,
): Promise<string | undefined> {
  // Leaders come first, because their addresses make the description more useful.
  const witnesses = witnessesIn(answers).sort((one, other) => Number(leads(other)) - Number(leads(one)));
  for (const one of witnesses) {
    const cluster = witnesses.filter(({ clusterId }) => clusterId === one.clusterId);
    const rival = cluster.find((other) => other.term === one.term && haveTwoLeaders(one, other, cluster));
    if (rival !== undefined) return describe(one, rival);
    const later = cluster.find(({ term }) => term > one.term);
    if (later === undefined || !hasQuorum(one, cluster)) continue;
    // The election may have taken place between two answers. A second answer is certainly later than that election.
    const again = await Promise.all(cluster.map(async ({ address }) => [address, await askAgain(address)] as const));
    if (hasQuorum(one, witnessesIn(again))) return describe(one, later);
  }
  return undefined;
}

/** Whether two statuses of one name may come from one process, which responds at two addresses. */
export function mayBeOneProcess(one: NodeStatus, other: NodeStatus): boolean {
  // In containers, all nodes can have the same PID.
  const [first, second] = [one, other].map(({ name, members }) => members.find((own) => own.name === name)?.client);
  return one.pid === other.pid && (first === undefined || second === undefined || first === second);
}

function witnessesIn(answers: Iterable<readonly [string, NodeAnswer]>): Witness[] {
  return [...answers]
    .flatMap(([address, answer]) => (answer.isReachable ? { ...answer.status, address } : []))
    .filter(({ role, leader }) => leader !== null && ['leader', 'follower', 'learner'].includes(role));
}

function leads({ role }: Witness): boolean {
  return role === 'leader';
}

function haveTwoLeaders(one: Witness, other: Witness, cluster: readonly Witness[]): boolean {
  // An embedded instance may report the term or the leader that its discovery has found, instead of its node's.
  if (one.isInstance === true && !(hasQuorum(one, cluster) && hasQuorum(other, cluster))) return false;
  if (leads(one) && leads(other)) return one.name !== other.name || !mayBeOneProcess(one, other);
  return one.leader !== other.leader;
}

/** Whether `leader` leads, and a majority of its voters follow it in its term. */
function hasQuorum(leader: Witness, witnesses: readonly Witness[]): boolean {
  const supporters = witnesses.filter((witness) => witness.term === leader.term && witness.leader === leader.name);
  const voters = leader.members.filter(({ role }) => role === 'voter');
  const supporting = voters.filter((voter) => supporters.some(({ name }) => name === voter.name));
  return supporters.some(leads) && 2 * supporting.length > voters.length;
}

function describe(...rivals: readonly Witness[]): string {
  const claims = rivals.map((witness) => {
    const { name, address, leader, term } = witness;
    return `${name} at ${withoutSecrets(address)} ${leads(witness) ? 'leads' : `follows ${leader}`} in term ${term}`;
  });
  return `split brain: ${claims.join(', and ')}. Both leaders can grant the same lock. Stop all nodes, and see docs/operate/recovery.md#two-leaders`;
}
