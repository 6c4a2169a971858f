/** The decisions of an instance's `Controller`, as pure functions of its state. The controller only carries them out. */
import type { AdminAnswer } from '@lockd/client/protocol';
import type { JoinStatus } from '../../cluster/autopilot-policy.ts';
import { conclude } from '../discovery/discovery-result.ts';
import type { ProbePlan, ProbeResults, Unreachable } from '../discovery/prober.ts';
import {
  addressOf,
  type ClusterRecord,
  isLater,
  isMembershipAnswer,
  type MembershipAnswer,
  type Report,
} from '../discovery/protocol.ts';
import type { MemberRecord } from './member.ts';
import { type Evidence, secondLeaderAmong, suspectsAmong } from './split-brain.ts';

/** Durations are in milliseconds. */
export const TIMING = {
  /** A restarted member looks for a successor of its cluster, or a copy of itself, for at most this long, before its node starts. */
  startupProbeMs: 2000,
  /** Time between two checks of the node. */
  checkMs: 250,
  /** A request that the leader has accepted is repeated soon at first, and then less often. */
  minRepeatMs: 20,
  maxRepeatMs: 500,
  maxRepeatLeavingMs: 100,
  /** Time between two requests of an instance that is only a client. */
  clientRepeatMs: 1000,
  /** An answer of the leader counts as contact with it for this long. */
  contactMs: 3000,
  /** A failing disk must not fill the cluster with silent members. */
  storeRetryMs: 30_000,
} as const;

/**
 * An instance without a leader searches for one. A member with a leader only watches for other clusters, and in between
 * rechecks the addresses that may hide one. Each new connection costs both ends milliseconds of CPU time, so a large
 * application must not open them all during an election.
 */
const PROBES = {
  search: { intervalMs: 500, sampleSize: 64 },
  failover: { intervalMs: 500, sampleSize: 8 },
  watch: { intervalMs: 10_000, sampleSize: 8 },
  recheck: { intervalMs: 1000, sampleSize: 0 },
} as const;

export type ProbeKind = keyof typeof PROBES;

/** A leader to send join and leave requests to. */
export interface Target {
  readonly cluster: ClusterRecord;
  readonly leader: string;
}

/** What the probes of other instances have shown. */
interface Discovery extends Evidence {
  readonly unreachable: readonly Unreachable[];
  /** The last cluster that they have found. `lockd init --replaces` may have no other source for its family. */
  readonly lastFound?: ClusterRecord | undefined;
  /** For how long they have found no cluster, without the time in which discovery failed. */
  readonly noClusterMs: number;
  /** The part of that time in which discovery listed this instance, and so was no older than the instance. */
  readonly listedMs: number;
  /** When the last one ended. */
  readonly atMs: number;
  /** When the last one ended that used discovery. */
  readonly sampledMs: number;
  /** Client URLs of the instances that may serve beside this instance's leader. */
  readonly suspects: readonly string[];
  /** Whether the next probe must not wait for its interval. */
  readonly isUrgent: boolean;
}

/** What a controller keeps from one round to the next. */
export interface InstanceState {
  /** `left`: the instance is leaving, and has no membership to give up. */
  readonly phase: 'staying' | 'leaving' | 'left' | 'stopped';
  /** The cluster that it has joined last. It stays with that one even if it is not a member. */
  readonly joined: ClusterRecord | undefined;
  /** The leader, according to the running node, or else to the last probe or answer. */
  readonly target: Target | undefined;
  /** The leader's last answer. `sinceMs` is when the leader first gave that answer. */
  readonly contact: (MembershipAnswer & Target & { readonly atMs: number; readonly sinceMs: number }) | undefined;
  /** Whether a leader has reached this instance's peer port. */
  readonly isReached: boolean;
  /** When this instance last had a leader. */
  readonly ledMs: number;
  /** Why the last request to the leader failed. */
  readonly askFailure: string | undefined;
  /** Why the last change of the data directory failed. */
  readonly storeFailure: { readonly reason: string; readonly atMs: number } | undefined;
  readonly discovery: Discovery;
}

/** The instance's data directory and node at one moment. */
export interface LocalView {
  readonly nowMs: number;
  readonly record: MemberRecord | undefined;
  readonly isRunning: boolean;
  /** Whether the node is in contact with a leader. */
  readonly hasLeader: boolean;
  /** Client URL of that leader, if the node knows it. */
  readonly leaderUrl: string | undefined;
  /** The other members in the node's configuration. */
  readonly peers: readonly { readonly name: string; readonly client: string | null; readonly isConnected: boolean }[];
  readonly isDiskFull: boolean;
  /** Whether `lockd init` has reserved the instance. */
  readonly isReserved: boolean;
}

export interface LeaderRequest {
  readonly op: 'join' | 'leave';
  readonly target: Target;
}

/** What the controller does in one round. Without a request, it waits for `delayMs`. */
export type Action = { readonly probe: ProbeKind | undefined } & (
  | { readonly request: LeaderRequest }
  | { readonly delayMs: number }
);

/** A change of the data directory. */
export type DirectoryChange =
  | { readonly type: 'join'; readonly cluster: ClusterRecord; readonly members: MembershipAnswer['members'] }
  /** The cluster does not need a directory of this instance, which only remembers the cluster. */
  | { readonly type: 'vacate'; readonly cluster: ClusterRecord };

export function initialState(nowMs: number): InstanceState {
  const never = Number.NEGATIVE_INFINITY;
  const result = { type: 'unknown', reason: 'this instance is starting' } as const;
  return {
    phase: 'staying',
    joined: undefined,
    target: undefined,
    contact: undefined,
    isReached: false,
    ledMs: nowMs,
    askFailure: undefined,
    storeFailure: undefined,
    discovery: {
      result,
      reports: [],
      secondLeader: undefined,
      unreachable: [],
      noClusterMs: 0,
      listedMs: 0,
      atMs: never,
      sampledMs: never,
      suspects: [],
      isUrgent: false,
    },
  };
}

/** The cluster that the instance belongs to. */
export function clusterOf({ joined }: InstanceState, { record }: LocalView): ClusterRecord | undefined {
  const own = record?.cluster;
  return own === undefined || (joined !== undefined && isLater(joined, own)) ? joined : own;
}

/** The last answer of the leader, unless it is too old or a later request has failed. */
export function freshContact(state: InstanceState, view: LocalView): InstanceState['contact'] {
  const { contact, askFailure } = state;
  if (contact === undefined || askFailure !== undefined || contact.cluster.id !== clusterOf(state, view)?.id)
    return undefined;
  return view.nowMs - contact.atMs < TIMING.contactMs ? contact : undefined;
}

/** The leader's answer that is in force. A member that has caught up sends no requests while its node has a leader. */
export function joinStatusOf(state: InstanceState, view: LocalView): JoinStatus | undefined {
  if (state.contact?.seat !== 'caught-up') return freshContact(state, view)?.seat;
  return view.hasLeader ? 'caught-up' : undefined;
}

/** Returns the state after a request to leave, or after that request was withdrawn. */
export function withLeaving(state: InstanceState, view: LocalView, isLeaving: boolean): InstanceState {
  if (state.phase === 'stopped' || isLeaving === (state.phase !== 'staying')) return state;
  if (!isLeaving) return { ...state, phase: 'staying' };
  const mayBeMember = view.record !== undefined || joinStatusOf(state, view) !== undefined;
  return { ...state, phase: mayBeMember ? 'leaving' : 'left' };
}

/** Brings the state up to date with the node. No change of the data directory may be in progress. */
export function observe(state: InstanceState, view: LocalView): InstanceState {
  const { nowMs, record, isRunning, hasLeader, leaderUrl: leader } = view;
  const { phase, contact } = state;
  const hasLeft = !isRunning && joinStatusOf(state, view) !== 'waiting';
  return {
    ...state,
    phase: phase === 'staying' || phase === 'stopped' ? phase : hasLeft ? 'left' : 'leaving',
    ledMs: hasLeader ? nowMs : state.ledMs,
    // The node may have been removed, or have fallen behind.
    contact: !hasLeader && contact?.seat === 'caught-up' ? { ...contact, seat: 'member' } : contact,
    target: record === undefined || leader === undefined ? state.target : { cluster: record.cluster, leader },
  };
}

export function nextAction(state: InstanceState, view: LocalView): Action {
  const { phase, target, storeFailure } = state;
  const probe = dueProbe(state, view);
  if (view.isReserved) return { probe, delayMs: TIMING.checkMs };
  if (target === undefined) return { probe, delayMs: phase === 'leaving' ? TIMING.minRepeatMs : TIMING.checkMs };
  if (phase === 'staying' && joinStatusOf(state, view) === 'caught-up') return { probe, delayMs: TIMING.checkMs };
  const hasFailed = storeFailure !== undefined && view.nowMs - storeFailure.atMs < TIMING.storeRetryMs;
  const canRun = view.isRunning || !(hasFailed || view.isDiskFull);
  // An instance that does not want to be a member still needs the leader's address. A leave request gets it.
  return { probe, request: { op: phase === 'staying' && canRun ? 'join' : 'leave', target } };
}

function dueProbe(state: InstanceState, { nowMs, isRunning, peers }: LocalView): ProbeKind | undefined {
  const { target, askFailure, contact, ledMs, discovery } = state;
  const ifDue = (kind: ProbeKind): ProbeKind | undefined =>
    discovery.isUrgent || nowMs - discovery.atMs >= PROBES[kind].intervalMs ? kind : undefined;
  if (target === undefined || askFailure !== undefined)
    return ifDue(contact !== undefined && nowMs - ledMs < TIMING.contactMs ? 'failover' : 'search');
  if (isRunning && nowMs - discovery.sampledMs >= PROBES.watch.intervalMs) return 'watch';
  const hasGaps =
    discovery.suspects.length + discovery.unreachable.length > 0 || peers.some((peer) => !peer.isConnected);
  return discovery.isUrgent || (isRunning && hasGaps) ? ifDue('recheck') : undefined;
}

/** Returns whom a probe asks. `own` is this instance's report. */
export function probePlan(kind: ProbeKind, { discovery }: InstanceState, view: LocalView, own: Report): ProbePlan {
  const { sampleSize } = PROBES[kind];
  const members = own.members.flatMap(({ client }) => client ?? []);
  if (!view.hasLeader) return { known: [...members, ...discovery.suspects], skipped: [own.client], sampleSize };
  // An address is not an identity: another cluster may run where a member used to be.
  const connected = view.peers.flatMap(({ client, isConnected }) => (isConnected && client !== null ? client : []));
  const lost = own.cluster?.origin?.missingVoters.map(({ client }) => client) ?? [];
  const silent = discovery.unreachable.map(({ client }) => client).filter((client) => !lost.includes(client));
  const more = kind === 'recheck' ? silent.slice(0, PROBES.watch.sampleSize) : lost;
  return { known: [...members, ...discovery.suspects, ...more], skipped: [own.client, ...connected], sampleSize };
}

/** Returns the state after the instance has set the directory of a fork aside. It must find the other leader. */
export function afterFork(state: InstanceState, cluster: ClusterRecord): InstanceState {
  return withUrgentProbe({ ...state, joined: cluster, target: undefined, contact: undefined });
}

/** Returns a state in which the next round starts a probe. */
export function withUrgentProbe(state: InstanceState, isUrgent = true): InstanceState {
  return { ...state, discovery: { ...state.discovery, isUrgent } };
}

/** What follows from the response to a request. `delayMs` is the time until the next round. */
export interface AnswerOutcome {
  readonly state: InstanceState;
  readonly change?: DirectoryChange | undefined;
  readonly delayMs: number;
}

export function afterAnswer(
  state: InstanceState,
  view: LocalView,
  request: LeaderRequest,
  answer: AdminAnswer,
): AnswerOutcome {
  const { phase, discovery, contact, storeFailure } = state;
  const { op, target } = request;
  const isReplaced = 'cluster' in discovery.result && isLater(discovery.result.cluster, target.cluster);
  if (isReplaced || phase === 'stopped' || view.isReserved) return { state, delayMs: TIMING.minRepeatMs };
  if (!isMembershipAnswer(answer)) return afterRefusal(state, target, answer);

  const { nowMs: atMs } = view;
  const { seat } = answer;
  const sinceMs = contact?.seat === seat && joinStatusOf(state, view) !== undefined ? contact.sinceMs : atMs;
  const isClient = seat === 'full' || seat === 'unsupported-level' || (op === 'leave' && phase !== 'leaving');
  const maxMs = phase === 'leaving' ? TIMING.maxRepeatLeavingMs : TIMING.maxRepeatMs;
  const repeatMs = Math.min(maxMs, Math.max(TIMING.minRepeatMs, (atMs - sinceMs) / 4));
  return {
    state: {
      ...state,
      contact: { ...answer, ...target, atMs, sinceMs },
      target,
      joined: target.cluster,
      isReached: state.isReached || answer.isReached === true,
      ledMs: atMs,
      askFailure: undefined,
      storeFailure: seat === 'caught-up' ? undefined : storeFailure,
    },
    change: directoryChange(state, view, request, answer),
    delayMs: isClient && phase !== 'leaving' ? TIMING.clientRepeatMs : repeatMs,
  };
}

function afterRefusal(state: InstanceState, target: Target, { leader, message }: AdminAnswer): AnswerOutcome {
  if (typeof leader === 'string' && leader !== target.leader)
    return { state: { ...state, target: { ...target, leader } }, delayMs: TIMING.minRepeatMs };
  return {
    state: {
      ...state,
      // A probe may have found another leader meanwhile.
      target: state.target?.leader === target.leader ? undefined : state.target,
      askFailure: ` at ${addressOf(target.leader)}: ${String(message)}`,
    },
    delayMs: TIMING.maxRepeatLeavingMs,
  };
}

function directoryChange(
  { phase }: InstanceState,
  { record, isRunning }: LocalView,
  { op, target: { cluster } }: LeaderRequest,
  { seat, members }: MembershipAnswer,
): DirectoryChange | undefined {
  // A node that has failed asks under a new name, but may recover, and the quorum may depend on its vote.
  const isListed = members.some(({ name }) => name === record?.name);
  if ((seat === 'full' && !isListed) || (seat === 'removed' && isRunning)) return { type: 'vacate', cluster };
  const isAdmitted = seat === 'member' && op === 'join' && !isRunning && phase === 'staying';
  return isAdmitted ? { type: 'join', cluster, members } : undefined;
}

/** Returns the state after a probe. `own` is this instance's report at the end of the probe. */
export function afterProbe(
  kind: ProbeKind,
  state: InstanceState,
  view: LocalView,
  own: Report,
  probe: ProbeResults,
): InstanceState {
  const { discovery: previous } = state;
  const { nowMs: atMs } = view;
  const reports = probe.reports.filter(({ id }) => id !== own.id);
  const result = conclude(clusterOf(state, view), { ...probe, reports: [own, ...reports] });
  // A failure of discovery is no sign of a cluster. It only pauses the count, so that it cannot stall a first deploy.
  const isPaused = result.type === 'unknown' && probe.discoveryProblem !== undefined;
  const isCounted = !isPaused && previous.result.type === 'no-cluster' && Number.isFinite(previous.atMs);
  const passedMs = isCounted ? atMs - previous.atMs : 0;
  const continues = result.type === 'no-cluster' || isPaused;
  // A list may have the instance under another name.
  const isListed = probe.discovered.includes(own.client) || reports.length < probe.reports.length;
  return {
    ...state,
    target: result.type === 'leader' ? result : undefined,
    discovery: {
      result,
      reports,
      secondLeader: secondLeaderAmong(own, reports, previous.secondLeader, atMs - previous.atMs),
      unreachable: probe.unreachable,
      lastFound: 'cluster' in result ? result.cluster : previous.lastFound,
      noClusterMs: continues ? previous.noClusterMs + passedMs : 0,
      listedMs: continues ? previous.listedMs + (isListed ? passedMs : 0) : 0,
      atMs,
      sampledMs: kind === 'recheck' ? previous.sampledMs : atMs,
      suspects: suspectsAmong(own, reports).slice(0, PROBES.watch.sampleSize),
      isUrgent: previous.isUrgent,
    },
  };
}
