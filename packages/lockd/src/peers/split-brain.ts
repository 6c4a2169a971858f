import { lockdCommand, printable } from '@lockd/client/portable';
import type { Quarantine, RecoveryStanding, Standing } from '@lockd/raft/node';
import { counted } from '../support/counted.ts';

/** A node in a handshake between two different clusters, with the facts that decide which of the two must stop. */
export interface Side {
  readonly name: string;
  readonly clusterId: string;
  readonly standing: Standing;
  /** Whether this node's cluster has a member with the other node's name. */
  readonly listsOther: boolean;
}

/**
 * Returns why `own` must quarantine itself after contact with `other`, or undefined if it keeps serving. A node without
 * a leader never stops one that serves, unless each is the only voter of a recovery from the same cluster.
 *
 * @param isDialled whether `other` dialled `own` by its name
 */
export function quarantineAfter(own: Side, other: Side, isDialled: boolean): Quarantine | undefined {
  const { recovery, voters } = own.standing;
  const isOutvoted = other.standing.hasLeader && other.standing.voters > voters;
  const theirs = `${printable(other.name, 'name')} belongs to cluster ${printable(other.clusterId, 'name')}`;
  if (recovery === undefined) {
    if (!isDialled || !other.listsOther || !isOutvoted) return undefined;
    return {
      cause: 'bootstrapped-again',
      reason: `this node bootstrapped cluster ${own.clusterId} from --initial-cluster, but ${theirs}, which has a leader, ${counted(other.standing.voters, 'voter')} and a member named ${own.name}`,
    };
  }
  if (!own.listsOther && !other.listsOther) return undefined;
  const why = recovery.state === 'pending' ? whyNotBegin(own, other) : whyYield(own, recovery, other, isOutvoted);
  return why === undefined
    ? undefined
    : { cause: 'second-recovery', reason: `lockd recover made cluster ${own.clusterId} here, but ${theirs}, ${why}` };
}

function whyNotBegin(own: Side, other: Side): string | undefined {
  const { hasLeader, recovery } = other.standing;
  if (hasLeader) return 'which has a leader';
  const isFirst = recovery?.state === 'alone' || (recovery?.state === 'pending' && sortsFirst(other, own));
  return isFirst ? 'which was recovered too' : undefined;
}

function whyYield(own: Side, ours: RecoveryStanding, other: Side, isOutvoted: boolean): string | undefined {
  const theirs = other.standing.recovery;
  if (ours.state !== 'alone' || ours.source === '' || theirs?.source !== ours.source) return undefined;
  if (isOutvoted) return 'which was recovered from the same cluster and has more voters';
  if (theirs.state !== 'alone') return undefined;
  // Prefer the cluster recovered with `--successor`. A recovery drill lacks that flag, and must not stop the real one.
  if (ours.isSuccessor !== theirs.isSuccessor) return ours.isSuccessor ? undefined : 'which is the successor';
  // Prefer the later recovery. Clients switch only to a cluster with a higher first index, so all can use that one.
  const isLater = theirs.firstIndex === ours.firstIndex ? sortsFirst(other, own) : theirs.firstIndex > ours.firstIndex;
  return isLater ? 'which was recovered from the same cluster later' : undefined;
}

/** Breaks a tie by node name, then by cluster ID. Names are equal if the same command was run on two machines. */
function sortsFirst(one: Side, other: Side): boolean {
  return one.name === other.name ? one.clusterId < other.clusterId : one.name < other.name;
}

/** Returns the instructions for the operator of a node that was quarantined to prevent a split brain. */
export function quarantineRemedy(cause: string | undefined, name: string, dataDir: string): string {
  const clear = `stop this node, move ${dataDir} away`;
  return cause === 'bootstrapped-again'
    ? `To rejoin that cluster, ${clear}, start it with --join instead of --initial-cluster, and run: ${lockdCommand('member replace', name)}`
    : `Run lockd recover on one machine only. To join the other cluster, ${clear}, start it with an empty data directory, and run: ${lockdCommand('member promote', name, '--wait')} (${lockdCommand('member replace', name)} if it is a voter there). If the other cluster is the wrong one, stop all its nodes and recover again`;
}
