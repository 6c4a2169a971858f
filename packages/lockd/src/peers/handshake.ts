import { printable } from '@lockd/client/protocol';
import type { PeerIdentity, RecoveryStanding, Standing } from '@lockd/raft/node';
import { clientUrlProblem, hostPortProblem } from '../config/addresses.ts';
import { isNodeName } from '../config/config.ts';
import { VERSION } from '../support/version.ts';
import { type NodeVersion, nodeVersionIn } from './node-version.ts';

export const PEER_PROTOCOL_VERSION = 1;
/** Number of members in one hello. */
const MEMBERS_MAX = 64;
/** Longest address that a hello may give. Longer ones are ignored. The log has none either (OPERATION_LIMITS). */
const ADDRESS_LENGTH_MAX = 1024;
/** Number of earlier starts of the data directory in one hello. */
const STARTS_MAX = 64;

/**
 * The first frame of a link in each direction. It is JSON, so that nodes of any two versions can exchange their reasons
 * for refusing the link.
 */
export interface PeerHello {
  readonly version: number;
  readonly name: string;
  readonly identity: PeerIdentity;
  /** Hash of the initial cluster. Undefined if the node was started without one. */
  readonly bootstrapHash: string | undefined;
  /** Address at which clients reach this node. */
  readonly client: string | undefined;
  /** Address at which the other nodes reach this node, `host:port`. */
  readonly peer?: string | undefined;
  /** The members that this node knows, with their peer addresses. A new node may know only few of them. */
  readonly members?: Readonly<Record<string, string>> | undefined;
  /**
   * Whether this node, if it leads, ends a lease only after one sixth more than its length. Undefined from nodes that
   * do not.
   */
  readonly leaseGrace?: boolean | undefined;
  /** Whether the sender only asks if anybody is there. It then closes the link at once. */
  readonly probe: boolean;
  /**
   * The node that the sender expects at this address. Undefined from the side that was dialled, and from older nodes.
   */
  readonly to?: string | undefined;
  /** Version of the program that the sender runs. */
  readonly software: NodeVersion;
  /**
   * Whether the sender may run with a copy of the member's data directory. It does not serve until another node dials
   * the member at its address.
   */
  readonly isApart?: boolean | undefined;
  /** Undefined from an empty node, and from versions before 0.3.0. */
  readonly standing?: Standing | undefined;
  /** Names in the sender's `--initial-cluster`. Undefined from versions before 0.3.0. */
  readonly initialCluster?: readonly string[] | undefined;
}

/** The frames that are sent as JSON text. */
export type LinkText =
  | { readonly type: 'hello'; readonly hello: PeerHello }
  | { readonly type: 'refused'; readonly code: string; readonly reason: string }
  | { readonly type: 'goodbye'; readonly reason: string };

export function encodeText(frame: LinkText): string {
  if (frame.type !== 'hello') return JSON.stringify(frame);
  const { hello } = frame;
  return JSON.stringify({
    type: 'hello',
    version: hello.version,
    name: hello.name,
    instanceId: hello.identity.instanceId,
    incarnation: hello.identity.incarnation,
    start: hello.identity.start ?? null,
    earlierStarts: hello.identity.earlierStarts ?? null,
    clusterId: hello.identity.clusterId ?? null,
    bootstrapHash: hello.bootstrapHash ?? null,
    client: hello.client ?? null,
    peer: hello.peer ?? null,
    members: hello.members ?? null,
    leaseGrace: hello.leaseGrace ?? null,
    probe: hello.probe,
    to: hello.to ?? null,
    software: hello.software,
    inDoubt: hello.identity.isInDoubt,
    apart: hello.isApart,
    standing: hello.standing,
    initialCluster: hello.initialCluster,
  });
}

/** Decodes a frame that was sent as JSON text. Returns undefined if the text is no such frame. */
export function decodeText(json: string): LinkText | undefined {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return undefined;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  const {
    type,
    version,
    name,
    instanceId,
    incarnation,
    start,
    earlierStarts,
    clusterId,
    bootstrapHash: hash,
    client,
    peer,
    members,
    leaseGrace,
    probe,
    to,
    software,
    inDoubt,
    apart,
    standing,
    initialCluster,
    code,
    reason,
  } = value as Record<string, unknown>;
  if (type === 'goodbye') return { type, reason: shortText(reason) };
  if (type === 'refused') return { type, code: shortText(code), reason: shortText(reason) };
  if (type !== 'hello' || typeof version !== 'number' || typeof name !== 'string' || name === '' || name.length > 255)
    return undefined;
  // Another protocol version may have other fields. Such a hello needs only version and name, and is refused because of
  // its version.
  const known = version === PEER_PROTOCOL_VERSION;
  if (
    known &&
    (typeof instanceId !== 'string' ||
      instanceId === '' ||
      !Number.isSafeInteger(incarnation) ||
      (incarnation as number) < 0)
  )
    return undefined;
  return {
    type,
    hello: {
      version,
      name,
      identity: {
        instanceId: shortText(instanceId),
        incarnation: typeof incarnation === 'number' ? incarnation : 0,
        start: typeof start === 'string' ? start.slice(0, 255) : undefined,
        earlierStarts: namesIn(earlierStarts, STARTS_MAX),
        clusterId: typeof clusterId === 'string' ? clusterId.slice(0, 255) : undefined,
        isInDoubt: inDoubt === true ? true : undefined,
      },
      bootstrapHash: typeof hash === 'string' ? hash.slice(0, 255) : undefined,
      client: isAddress(client, clientUrlProblem) ? client : undefined,
      peer: isAddress(peer, hostPortProblem) ? peer : undefined,
      members: membersIn(members),
      leaseGrace: leaseGrace === true ? true : undefined,
      probe: probe === true,
      to: typeof to === 'string' ? to.slice(0, 255) : undefined,
      software: nodeVersionIn(software),
      isApart: apart === true ? true : undefined,
      standing: standingIn(standing),
      initialCluster: namesIn(initialCluster, MEMBERS_MAX),
    },
  };
}

function membersIn(value: unknown): Readonly<Record<string, string>> | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
  const entries = Object.entries(value).slice(0, MEMBERS_MAX);
  return Object.fromEntries(
    entries.filter((entry): entry is [string, string] => isNodeName(entry[0]) && isAddress(entry[1], hostPortProblem)),
  );
}

/** Older nodes send addresses unchecked. An invalid one is treated as absent. */
function isAddress(value: unknown, problemOf: (text: string) => string | undefined): value is string {
  return typeof value === 'string' && value.length <= ADDRESS_LENGTH_MAX && problemOf(value) === undefined;
}

/** Returns the first `max` names of a list, or undefined if the value is no list of names. */
function namesIn(value: unknown, max: number): readonly string[] | undefined {
  if (!Array.isArray(value)) return undefined;
  const names: unknown[] = value.slice(0, max);
  return names.every((name): name is string => typeof name === 'string' && name.length <= 255) ? names : undefined;
}

/** Invalid evidence counts as none. */
function standingIn(value: unknown): Standing | undefined {
  const { voters, hasLeader, recovery } = (value ?? {}) as Record<string, unknown>;
  if (!Number.isSafeInteger(voters) || typeof hasLeader !== 'boolean') return undefined;
  return { voters: voters as number, hasLeader, recovery: recoveryIn(recovery) };
}

function recoveryIn(value: unknown): RecoveryStanding | undefined {
  const { source, firstIndex, isSuccessor, state } = (value ?? {}) as Record<string, unknown>;
  if (typeof source !== 'string' || !Number.isSafeInteger(firstIndex)) return undefined;
  return {
    source: source.slice(0, 255),
    firstIndex: firstIndex as number,
    isSuccessor: isSuccessor === true,
    state: state === 'pending' || state === 'alone' ? state : 'member',
  };
}

function shortText(value: unknown): string {
  return typeof value === 'string' ? value.slice(0, 1000) : '';
}

/** Whether the two identities are different starts of one data directory. Then one of them is a copy, or has ended. */
export function areRivals(one: PeerIdentity, other: PeerIdentity): boolean {
  const isKnown = one.start !== undefined && other.start !== undefined;
  return isKnown && one.instanceId === other.instanceId && one.start !== other.start;
}

/** Returns the cluster ID of `theirs` if both nodes know theirs, and the two differ. */
export function otherClusterOf(own: PeerIdentity, { clusterId }: PeerIdentity): string | undefined {
  return own.clusterId === undefined || clusterId === own.clusterId ? undefined : clusterId;
}

/**
 * Returns why a peer's hello is refused, or undefined if it is not. The driver checks the identity itself (see
 * `TransportHandler.onPeerIdentity`).
 */
export function refusalOf(
  own: Pick<PeerHello, 'name' | 'bootstrapHash' | 'identity'> & {
    /** The level of the cluster. Peers must understand it. */
    readonly requiredLevel: number;
  },
  theirs: PeerHello,
  expectedName: string | undefined,
  isMember: (name: string) => boolean,
  hasRemoved: (instanceId: string) => boolean,
): { readonly code: string; readonly reason: string } | undefined {
  if (theirs.version !== PEER_PROTOCOL_VERSION) {
    return {
      code: 'another-version',
      reason: `${own.name} uses peer protocol ${PEER_PROTOCOL_VERSION}, but ${theirs.name} uses ${theirs.version}`,
    };
  }
  const { software, level } = theirs.software;
  if (level < own.requiredLevel) {
    const remedy =
      software === VERSION
        ? `start ${theirs.name} without --cluster-level and LOCKD_CLUSTER_LEVEL`
        : `start a later version on ${theirs.name}`;
    return {
      code: 'another-version',
      reason: `the cluster is at level ${own.requiredLevel}, and lockd ${software} supports only level ${level}: ${remedy}`,
    };
  }
  // The same start means that this is the same process. A copy of the directory on another machine has another start.
  if (theirs.name === own.name && theirs.identity.start !== undefined && theirs.identity.start === own.identity.start) {
    return {
      code: 'same-name',
      reason: `${own.name} has reached itself at the address of another member: check --initial-cluster`,
    };
  }
  if (theirs.name === own.name) {
    return { code: 'same-name', reason: `both nodes are called ${own.name}: each needs a name of its own (--name)` };
  }
  if (expectedName !== undefined && theirs.name !== expectedName) {
    return {
      code: 'wrong-address',
      reason: `the address of ${expectedName} belongs to ${theirs.name}: check --initial-cluster`,
    };
  }
  const otherCluster = otherClusterOf(own.identity, theirs.identity);
  if (otherCluster !== undefined) {
    return {
      code: 'another-cluster',
      reason: `${printable(theirs.name, 'name')} belongs to cluster ${printable(otherCluster, 'name')}, ${own.name} to ${own.identity.clusterId}`,
    };
  }
  if (!isMember(theirs.name)) {
    return hasRemoved(theirs.identity.instanceId)
      ? { code: 'removed', reason: `${theirs.name} was removed from the cluster` }
      : {
          code: 'unknown-node',
          // Operators copy this command, so it must not contain arbitrary text that an unknown node sends as its name.
          reason: `${printable(theirs.name, 'name')} is not a member of the cluster that ${own.name} knows: ${
            isNodeName(theirs.name)
              ? `add it with lockd member add ${theirs.name} --peer HOST:PORT, or check --initial-cluster`
              : 'this is not a valid node name'
          }`,
        };
  }
  // Compare the lists only while the cluster bootstraps. Later, the members are in the log.
  const isFounding = own.identity.clusterId === undefined && theirs.identity.clusterId === undefined;
  if (
    isFounding &&
    own.bootstrapHash !== undefined &&
    theirs.bootstrapHash !== undefined &&
    own.bootstrapHash !== theirs.bootstrapHash
  ) {
    return {
      code: 'another-bootstrap',
      reason: `${own.name} and ${theirs.name} were started with different --initial-cluster lists: a new cluster needs the same one on every node`,
    };
  }
  return undefined;
}
