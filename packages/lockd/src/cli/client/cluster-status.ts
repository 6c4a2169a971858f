import { allowedBeside, withoutSecrets } from '@lockd/client/portable';
import type { ErrorCode, Member, MemberView, NodeStatus } from '@lockd/client/protocol';
import type { Clock } from '../../support/clock.ts';
import { askNode, type NodeAnswer } from '../../support/node-connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import type { Access } from './access.ts';
import { findRivalLeaders, mayBeOneProcess } from './rival-leaders.ts';

/** One node in `lockd status -o json`. Fields that only the node itself knows are null if it is unreachable. */
export interface StatusRow {
  readonly name: string;
  readonly reachable: boolean;
  readonly client: string | null;
  readonly clusterId: string | null;
  readonly pid: number | null;
  readonly role: NodeStatus['role'] | null;
  readonly reason: string | null;
  readonly term: number | null;
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  readonly lastIndex: number | null;
  readonly sessions: number | null;
  readonly held: number | null;
  readonly waiting: number | null;
  /** The node's lockd version. This and the following fields are null if the node is unreachable. */
  readonly version: string | null;
  /** The current cluster level. `latestLevel` is the highest level that this node supports. */
  readonly level: number | null;
  readonly latestLevel: number | null;
  /** Whether the node is ready, and the members that it is connected to. */
  readonly ready: boolean | null;
  readonly peers: readonly string[] | null;
  /** The node's warnings about a possible split brain. */
  readonly warnings: readonly string[] | null;
  /** Everything that is wrong with the node. Absent if it is unreachable. */
  readonly conditions?: NodeStatus['conditions'];
  /** Number of committed entries that the node has not stored yet. Null without the leader's answer. */
  readonly lag: number | null;
  /** Recent duration of a log write, recent delay of the event loop, and free disk space. */
  readonly syncMs: number | null;
  readonly eventLoopDelayMs: number | null;
  readonly freeBytes: number | null;
  /**
   * Recent round-trip time to the leader. For the leader itself, or if there is no leader, the time to reach the
   * nearest quorum.
   */
  readonly roundTripMs: number | null;
  /** Recent round trips in milliseconds, by the name of the peer. */
  readonly roundTrips: Readonly<Record<string, number>> | null;
  /** Set if the node is an instance started by `embed()`. */
  readonly instance?: true;
  /** Set if the node enforces an access file. */
  readonly accessFile?: NodeStatus['accessFile'];
  /** The error code, if the node refused the connection. It is not printed as a field, only as part of `reason`. */
  readonly errorCode?: ErrorCode;
}

export interface ClusterStatus {
  readonly leader: string | null;
  readonly term: number | null;
  readonly clusterId: string | null;
  readonly nodes: readonly StatusRow[];
  /** Names two leaders of this cluster that can both grant locks, and the remedy. Absent if none were found. */
  readonly splitBrain?: string;
  /**
   * The access file entry of this command's credential, and in `usage` the quota usage of all credentials. Both come
   * from the leader, if it responds.
   */
  readonly credential?: NodeStatus['credential'];
  readonly usage?: NodeStatus['usage'];
}

/** A member, with the cluster ID of the node that listed it. */
type NamedMember = Member & { readonly clusterId: string | null };

/** Timeout for all nodes together, so that `lockd status` finishes within three seconds. */
const TIMEOUT_MS = 2400;
/** Minimum timeout for querying a member that is discovered shortly before the overall deadline. */
const MIN_TIMEOUT_MS = 400;

/**
 * Returns the status of all members, reachable or not, with or without a leader. Never rejects. `areDefaults` means
 * that the user gave no endpoints. Unreachable default endpoints are then omitted if another one responds.
 */
export function clusterStatus(
  endpoints: readonly string[],
  access: Access,
  clock: Clock,
  areDefaults = false,
): Promise<ClusterStatus> {
  return clusterStatusBy((url, timeoutMs) => askNode(url, access, timeoutMs, clock), endpoints, clock, areDefaults);
}

/** Like {@link clusterStatus}, with the caller's own connections. */
export async function clusterStatusBy(
  askAt: (url: string, timeoutMs: number) => Promise<NodeAnswer>,
  endpoints: readonly string[],
  clock: Clock,
  areDefaults = false,
): Promise<ClusterStatus> {
  const answers = new Map<string, NodeAnswer>();
  const deadlineMs = clock.nowMs() + TIMEOUT_MS;
  const askInTime = (address: string): Promise<NodeAnswer> =>
    askAt(address, Math.max(MIN_TIMEOUT_MS, Math.round((deadlineMs - clock.nowMs()) / 100) * 100));
  const ask = async (address: string): Promise<readonly NamedMember[]> => {
    const answer = await askInTime(address);
    answers.set(address, answer);
    if (!answer.isReachable) return [];
    const { clusterId: namedBy, members } = answer.status;
    return members.map((member) => ({ ...member, clusterId: namedBy }));
  };
  const given = new Set(endpoints.map(normalUrl));
  const asked = new Set(given);
  const membersNamedBy = async (endpoint: string): Promise<readonly NamedMember[]> => {
    const members = await ask(endpoint);
    const named = members.flatMap((member) => (member.client === null ? [] : [normalUrl(member.client)]));
    const fresh = named.filter(allowedBeside([...given])).filter((address) => !asked.has(address));
    for (const address of fresh) asked.add(address);
    // Query these members at once, without waiting for the other endpoints, one of which may time out.
    await Promise.all([...new Set(fresh)].map(ask));
    return members;
  };
  const discovered = (await Promise.all([...given].map(membersNamedBy))).flat();
  const splitBrain = await findRivalLeaders(answers, askInTime);

  const clusterIds = [...answers.values()].flatMap((answer) =>
    answer.isReachable ? (answer.status.clusterId ?? []) : [],
  );
  // Rows are keyed by cluster and name, because two clusters may use the same node names. A node without a cluster ID
  // counts as part of the first cluster.
  const keyOf = (name: string, cluster: string | null): string => JSON.stringify([cluster ?? clusterIds[0], name]);
  const { rows, copies } = reachableRows(answers, keyOf);
  let leader: NodeStatus | undefined;
  let newestTerm = -1;
  let clusterId: string | null = null;
  for (const answer of answers.values()) {
    if (!answer.isReachable) continue;
    const { status } = answer;
    clusterId ??= status.clusterId;
    newestTerm = Math.max(newestTerm, status.term);
    if (status.role === 'leader' && status.term >= (leader?.term ?? -1)) leader = status;
  }
  // The leader may be unreachable from this machine. In that case take its name from a node with the newest term.
  const informed = answers
    .values()
    .find((answer) => answer.isReachable && answer.status.term === newestTerm && answer.status.leader !== null);
  const leaderName = leader?.name ?? (informed?.isReachable === true ? informed.status.leader : null);
  for (const member of discovered) {
    const key = keyOf(member.name, member.clusterId);
    if (rows.has(key)) continue;
    const answer = member.client === null ? undefined : answers.get(normalUrl(member.client));
    const isRunning = member.name === leaderName || rows.values().some(({ peers }) => peers?.includes(member.name));
    const reason = `${whyUnreachable(member.client, answer)}${isRunning ? '; other members are still connected to it' : ''}`;
    rows.set(key, unreachableRow(member.name, member.client, reason, answer));
  }
  // An unreachable endpoint that matches no member gets its own row, unless it may be a second address of a member that
  // is already shown as unreachable.
  const known = new Set([...rows.values()].map((row) => (row.client === null ? null : normalUrl(row.client))));
  const nonMembers = [...given].flatMap((address) => {
    const answer = answers.get(address);
    return answer?.isReachable === false && !known.has(address)
      ? [unreachableRow(address, address, answer.reason, answer)]
      : [];
  });
  const elsewhere = [...rows.values()].filter(
    (row) => !row.reachable && (row.client === null || !given.has(normalUrl(row.client))),
  );
  const areMissed = !areDefaults || rows.size === 0;
  if (areMissed && nonMembers.length > elsewhere.length) for (const row of nonMembers) rows.set(row.name, row);
  // Redact the endpoints that the user gave, because they may contain a password and the output may be shared.
  const shown = (address: string): string => (given.has(address) ? withoutSecrets(address) : address);
  const lagOf = ({ name, clusterId: own }: StatusRow): number | null =>
    leader !== undefined && (own ?? leader.clusterId) === leader.clusterId
      ? numberOrNull(viewsOf(leader).find((view) => view.name === name)?.lag)
      : null;
  const nodes = [...[...rows.values()].map((row) => ({ ...row, lag: lagOf(row) })), ...copies]
    .map((row) => ({ ...row, name: shown(row.name), client: row.client === null ? null : shown(row.client) }))
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  const statuses = [leader, ...[...answers.values()].map((answer) => (answer.isReachable ? answer.status : undefined))];
  const { credential, usage } = statuses.find((status) => Array.isArray(status?.usage)) ?? {};
  const term = newestTerm === -1 ? null : newestTerm;
  return {
    leader: leaderName,
    term,
    clusterId,
    nodes,
    ...(splitBrain && { splitBrain }),
    ...(credential && { credential }),
    ...(usage && { usage }),
  };
}

export function isNotServing({ role }: StatusRow): boolean {
  return role === 'joining' || role === 'damaged' || role === 'quarantined';
}

/** A replaced machine, or a node on a copied directory, has a member's name. Its row goes to `copies`. */
function reachableRows(
  answers: ReadonlyMap<string, NodeAnswer>,
  keyOf: (name: string, cluster: string | null) => string,
): { readonly rows: Map<string, StatusRow>; readonly copies: readonly StatusRow[] } {
  const rows = new Map<string, StatusRow>();
  const copies: StatusRow[] = [];
  const processes = new Map<string, NodeStatus[]>();
  for (const [address, answer] of answers) {
    if (!answer.isReachable) continue;
    const { status } = answer;
    const key = keyOf(status.name, status.clusterId);
    const row = reachableRow(status, address);
    const other = rows.get(key);
    const namesakes = processes.get(key) ?? [];
    processes.set(key, [...namesakes, status]);
    if (other === undefined) rows.set(key, row);
    else if (isNotServing(other) !== isNotServing(row) || !namesakes.some((seen) => mayBeOneProcess(seen, status))) {
      const isMember = rankOf(row) > rankOf(other);
      copies.push(isMember ? other : row);
      if (isMember) rows.set(key, row);
    } else if (namesakes.length === 1 && !isNotServing(row)) rows.set(key, row);
  }
  return { rows, copies };
}

/** Of two nodes with one name, the member is the one that serves, and has the later commit. */
function rankOf(row: StatusRow): number {
  return isNotServing(row) ? -1 : (row.commitIndex ?? 0);
}

/** Explains why a member is unreachable. `answer` came from the member's advertised address. */
function whyUnreachable(client: string | null, answer: NodeAnswer | undefined): string {
  if (client === null) return 'its client address is not known yet';
  if (answer === undefined)
    return 'not queried, because its address has no TLS: start it with --advertise-client wss://…';
  // Another node may respond here, because every node that listens on a wildcard address advertises 127.0.0.1.
  if (!answer.isReachable) return answer.reason;
  const { name, isInstance } = answer.status;
  return isInstance === true
    ? `${name} responds at that address, and may have replaced this member`
    : `${name} responds at that address: start this member with --advertise-client set to its own address`;
}

/** Returns the client addresses of the nodes that answer, by cluster. */
export function clustersIn(status: ClusterStatus): ReadonlyMap<string, readonly string[]> {
  const clusters = new Map<string, string[]>();
  for (const { clusterId, client } of status.nodes) {
    if (clusterId !== null && client !== null) clusters.getOrInsert(clusterId, []).push(client);
  }
  return clusters;
}

export function statusExitCode(status: ClusterStatus): number {
  if (clustersIn(status).size > 1) return EXIT.unavailable;
  return status.nodes.some((node) => node.reachable) ? EXIT.ok : EXIT.unavailable;
}

function reachableRow(status: NodeStatus, address: string): StatusRow {
  const { name, clusterId, pid, role, reason, term, commitIndex, appliedIndex, lastIndex, sessions, held, waiting } =
    status;
  return {
    name,
    reachable: true,
    client: address,
    clusterId: clusterId ?? null,
    pid,
    role,
    reason,
    term,
    commitIndex,
    appliedIndex,
    lastIndex,
    sessions,
    held,
    waiting,
    version: status.version ?? null,
    level: status.level ?? null,
    latestLevel: status.latestLevel ?? null,
    ready: status.isReady ?? null,
    peers: Array.isArray(status.peers) ? status.peers : null,
    warnings: Array.isArray(status.warnings) ? status.warnings : null,
    ...(Array.isArray(status.conditions) ? { conditions: status.conditions } : undefined),
    lag: null,
    syncMs: numberOrNull(status.syncMs),
    eventLoopDelayMs: numberOrNull(status.eventLoopDelayMs),
    freeBytes: numberOrNull(status.freeBytes),
    ...roundTripsOf(status),
    ...(status.isInstance === true ? { instance: true } : undefined),
    ...(typeof status.accessFile?.hash === 'string' ? { accessFile: status.accessFile } : undefined),
  };
}

function roundTripsOf(status: NodeStatus): Pick<StatusRow, 'roundTripMs' | 'roundTrips'> {
  if (status.memberViews === undefined) return { roundTripMs: null, roundTrips: null };
  const measured = new Map<string | null, number>();
  for (const { name, roundTripMs } of viewsOf(status))
    if (typeof roundTripMs === 'number') measured.set(name, roundTripMs);
  const voters = status.members.filter(({ role }) => role === 'voter');
  const nearest = voters.flatMap(({ name }) => measured.get(name) ?? []).sort((a, b) => a - b);
  const isFollowing = status.leader !== null && status.leader !== status.name;
  const roundTripMs = isFollowing ? measured.get(status.leader) : nearest[Math.floor(voters.length / 2) - 1];
  return { roundTripMs: roundTripMs ?? null, roundTrips: Object.fromEntries(measured) };
}

function viewsOf({ memberViews }: NodeStatus): readonly MemberView[] {
  return Array.isArray(memberViews) ? memberViews : [];
}

function numberOrNull(value: unknown): number | null {
  return typeof value === 'number' ? value : null;
}

function unreachableRow(
  name: string,
  client: string | null,
  reason: string,
  answer: NodeAnswer | undefined,
): StatusRow {
  const nothing = {
    clusterId: null,
    pid: null,
    role: null,
    term: null,
    commitIndex: null,
    appliedIndex: null,
    lastIndex: null,
    sessions: null,
    held: null,
    waiting: null,
    version: null,
    level: null,
    latestLevel: null,
    ready: null,
    peers: null,
    warnings: null,
    lag: null,
    syncMs: null,
    eventLoopDelayMs: null,
    freeBytes: null,
    roundTripMs: null,
    roundTrips: null,
  };
  const errorCode = answer?.isReachable === false ? answer.code : undefined;
  return {
    name,
    reachable: false,
    client,
    reason,
    ...nothing,
    ...(errorCode === undefined ? undefined : { errorCode }),
  };
}

/**
 * Removes the slash of an empty path. Other paths stay as they are, because proxies distinguish `/locks` from
 * `/locks/`.
 */
export function normalUrl(address: string): string {
  const url = address.includes('://') ? address : `ws://${address}`;
  return url.replace(/^([^/]*\/\/[^/]*)\/$/, '$1');
}
