import type { SeenCopy } from '../peers/peer-links.ts';

/** For a cluster without a leader. Every other remedy needs one. */
export const QUORUM_LOSS_REMEDY =
  'If a majority of the voters have lost their data for good, stop all nodes and begin a new cluster from a remaining data directory or a backup: lockd recover --help';

/** For a node whose log write does not finish. */
export const STALL_REMEDY = 'Check the disk, and stop no other node until lockd status --check succeeds';

/**
 * What to do with a node whose data directory must not be used any more. The other nodes have all of its data only
 * while a majority serves. Without a majority, this directory may have the last copy.
 */
export function damageRemedy(name: string, dataDir: string): string {
  return `While lockd status shows a leader, and ${name} runs nowhere else: stop this node, move ${dataDir} away, start it again, and run: lockd member replace ${name}. Without a leader leave the directory where it is, and bring back the other nodes first. ${QUORUM_LOSS_REMEDY}`;
}

/** For a member that has started without its data. */
export function emptyRemedy(name: string, dataDir: string): string {
  return `${dataDir} was empty. If ${name} has its data elsewhere, perhaps on a disk that is not mounted, start it with them. If they are lost and lockd status shows a leader, run: lockd member replace ${name}`;
}

/** For a node whose data directory was copied or moved, as long as no other node looks for it at its address. */
export function movedRemedy(name: string): string {
  return `If this is a copy, stop it. If ${name} was moved here, and runs nowhere else, start it with --moved, or run: lockd member add ${name} --peer HOST:PORT`;
}

/** For an empty node that waits for other members of the initial cluster. */
export const FOUNDING_REMEDY =
  'Start them, or start one node with --found: then a majority founds the cluster without the others. Never do that where a cluster was before';

/** What a member reports about copies that have connected to it. */
export function describeCopy({ name, client, isOriginalThere }: SeenCopy): string {
  const where = client ?? 'an unknown address';
  return isOriginalThere
    ? `a copy of the data directory of ${name} was started at ${where}, and is refused: stop it`
    : `${name} is not there, but its data directory, or a copy of it, is at ${where}, and takes no part: stop it if it is a copy, or, if ${name} was moved there, run: lockd member add ${name} --peer HOST:PORT`;
}
