import { lockdCommand } from '@lockd/client/portable';
import { MIN_FREE_BYTES } from '@lockd/raft/system';
import type { SeenCopy } from '../peers/peer-links.ts';

/** Precedes all advice to create a new cluster, because a partition looks like a lost quorum from the smaller side. */
export const PARTITION_CHECK =
  'Nodes that are unreachable from here may still grant locks: run lockd status on their machines';

/** Advice for a cluster that has lost its quorum. Every other remedy in this file needs a leader. */
export const QUORUM_LOSS_REMEDY: string = `${PARTITION_CHECK}. If a majority of the voters have permanently lost their data, stop all nodes and bootstrap a new cluster from a surviving data directory or a backup: lockd recover --help`;

/** Advice for a node whose log write does not finish. */
export const STALL_REMEDY = 'Check the disk, and stop no other node until lockd status --check succeeds';
export const POOL_REMEDY =
  "The write may also be waiting in the application's thread pool: limit how many crypto, zlib and file calls run at once";

/** Returns the advice for a node whose disk is full. */
export function spaceRemedy(dataDir: string): string {
  return `A node stops granting locks below ${MIN_FREE_BYTES / 2 ** 20} MiB of free space. Free up space on the device of ${dataDir}, or move that directory to a larger volume`;
}

/**
 * Returns the advice for a node whose data directory must not be used any more. The other nodes have all of its data
 * only while a majority serves. Without a majority, this directory may have the last copy.
 */
export function damageRemedy(name: string, dataDir: string): string {
  return `While lockd status shows a leader, and ${name} runs nowhere else: stop this node, move ${dataDir} away, start it again, and run: ${lockdCommand('member replace', name)}. If there is no leader, leave the directory in place and restart the other nodes first. ${QUORUM_LOSS_REMEDY}`;
}

/**
 * Returns the advice for the damaged node of `embed({ peers: 'this-machine' })`, which has no other copy of its data.
 */
export function singleNodeRemedy(dataDir: string): string {
  return `Stop all processes of the application, move ${dataDir} away, and start them again. Its \`once\` records are lost`;
}

/** Returns the advice for a member that has started without its data. */
export function emptyRemedy(name: string, dataDir: string): string {
  return `${dataDir} was empty. If the data of ${name} is elsewhere, such as on an unmounted disk, restart it with that data. If the data is lost and lockd status shows a leader, run: ${lockdCommand('member replace', name)}`;
}

/**
 * Returns the advice for a node whose data directory was copied or moved. It applies until another node dials it at its
 * new address.
 */
export function movedRemedy(name: string): string {
  return `If this is a copy, stop it. If ${name} was moved here, and runs nowhere else, start it with --moved, or run: ${lockdCommand('member add', name, '--peer', 'HOST:PORT')}`;
}

/** Returns the advice for an only voter whose data directory may be a copy. */
export function onlyVoterRemedy(name: string, isOutdated: boolean): string {
  return isOutdated
    ? `Stop this copy. If the latest data directory of ${name} is lost, stop all nodes and run lockd recover on the data directory of that member`
    : 'If this is a copy, stop it';
}

/** Advice for an empty node that waits for other members of the initial cluster. */
export const BOOTSTRAP_REMEDY =
  'Start the missing members. To bootstrap the cluster as soon as a majority of the members is running, restart one node with --found. Never use --found if the cluster has existed before';

/** Describes a node that has connected with a copy of a member's data directory, and what to do about it. */
export function describeCopy({ name, client, isOriginalThere }: SeenCopy, isInstance: boolean): string {
  const where = client ?? 'an unknown address';
  const ifMoved = isInstance
    ? ''
    : `, or, if ${name} was moved there, run: ${lockdCommand('member add', name, '--peer', 'HOST:PORT')}`;
  return isOriginalThere
    ? `a copy of the data directory of ${name} was started at ${where}, and is refused: stop it`
    : `${name} is unreachable, but a node with its data directory runs at ${where} and is not serving: stop it if it is a copy${ifMoved}`;
}
