import type { Condition } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';
import { membershipCondition } from '../explain/conditions.ts';
import { hasFailed, isLeaving, isQuorumStalled, isStalledLeader, type MemberView } from './autopilot-policy.ts';
import { machineWithQuorum } from './failure-domains.ts';
import { FAILED_AFTER_MS } from './timing.ts';

/**
 * Returns a warning for each condition under which one more failure stops an embedded cluster. `moveCommandOf` returns
 * the command that makes the platform start a member anew on another machine, if there is one.
 */
export function voterWarnings(
  members: readonly MemberView[],
  leader: NodeId,
  moveCommandOf: (name: NodeId) => string | undefined = () => undefined,
): Condition[] {
  const voters = members.filter(({ isVoter }) => isVoter);
  const warnings = voters.filter(hasFailed).map((voter) => {
    if (voter.silentMs >= FAILED_AFTER_MS)
      return membershipCondition(
        `silent ${voter.name}`,
        `voter ${voter.name} does not respond, and one more failure stops the cluster. Check that instance and its disk, or start another one`,
      );
    if (voter.stalledMs >= FAILED_AFTER_MS && isQuorumStalled(voters))
      return membershipCondition(
        `stalled-quorum ${voter.name}`,
        `voter ${voter.name} does not complete writes, and nothing is granted until a quorum does. Check its disk, and the thread pool of its application`,
      );
    if (isStalledLeader(voter, leader))
      return membershipCondition(
        `stalled-leader ${voter.name}`,
        `the leader ${voter.name} does not complete writes, so grants need both other voters. Check its disk, and the thread pool of its application`,
      );
    const [cause, trouble] =
      voter.diskFullMs >= FAILED_AFTER_MS ? ['disk-full', 'is full'] : ['stalled', 'does not complete writes'];
    return membershipCondition(
      `${cause} ${voter.name}`,
      `the disk of voter ${voter.name} ${trouble}, and no instance can replace that voter. Repair that disk, or start another instance`,
    );
  });
  const machine = machineWithQuorum(voters);
  if (machine !== undefined)
    warnings.push(
      membershipCondition(
        `one-machine ${machine}`,
        `a quorum of the voters runs on ${JSON.stringify(machine)}, and the cluster stops if that machine fails. ${spreadAdvice(voters, machine, moveCommandOf)}`,
      ),
    );
  return warnings;
}

function spreadAdvice(
  voters: readonly MemberView[],
  machine: string,
  moveCommandOf: (name: NodeId) => string | undefined,
): string {
  // Stopping a voter is safe only while the others are well.
  const isSafe = voters.every((voter) => voter.isHealthy && !isLeaving(voter));
  const command = voters
    .map(({ name, failureDomain }) => (isSafe && failureDomain === machine ? moveCommandOf(name) : undefined))
    .find((each) => each !== undefined);
  return command === undefined
    ? 'Run instances on three or more machines'
    : `If another node has room for a pod, run \`${command}\``;
}
