/** The conditions under which a cluster may be created or replaced without an operator, as pure functions. */
import type { Member } from '@lockd/client/protocol';
import { LEADERLESS_WITHOUT_QUORUM_MS, NO_QUORUM_AFTER_MS } from '../../../cluster/timing.ts';
import type { Unreachable } from '../../discovery/control-connection.ts';
import { familyOf } from '../../discovery/init.ts';
import { addressOf, type ClusterRecord, isLater, MAX_HOST_IN_NAME, type Report } from '../../discovery/protocol.ts';
import { mayRun, type Pod, type PodIdentity } from '../../kubernetes/pod.ts';

/** A list of the pods that match the selector, and the responses from their addresses. */
export interface Observation {
  readonly pods: readonly Pod[];
  readonly reports: readonly Report[];
  readonly unreachable: readonly Unreachable[];
}

export interface Obstacle {
  /** Name of the pod, or the address of an instance that is in no known pod. */
  readonly name: string;
  /** Why the pod prevents a new cluster. Messages print it after `name`, as the rest of the sentence. */
  readonly reason: string;
}

/** The cluster that a new one would replace. `lost` is undefined if no pod knows of an earlier cluster. */
export interface Plan {
  readonly lost: ClusterRecord | undefined;
  readonly family: string;
  /** The voters of the lost cluster that run in none of the listed pods, with their last client URLs. */
  readonly missingVoters: readonly { readonly name: string; readonly client: string }[];
}

export type Verdict =
  | { readonly type: 'has-leader' }
  | { readonly type: 'blocked'; readonly plan: Plan; readonly obstacles: readonly Obstacle[] }
  /**
   * Nothing prevents a new cluster, but it must wait for `waitMs`, during which the old cluster may still elect a
   * leader.
   */
  | { readonly type: 'clear'; readonly plan: Plan; readonly waitMs: number };

/**
 * Decides from the pods that match the selector whether a new cluster may be created. `clientOf` returns the client URL
 * for a pod's address.
 */
export function judge(observation: Observation, self: PodIdentity, clientOf: (ip: string) => string): Verdict {
  const { pods } = observation;
  const listed = pods.filter(mayRun);
  const reports = observation.reports.filter(({ pod, client }) =>
    listed.some(({ uid, ip }) => (pod === undefined ? ip !== undefined && clientOf(ip) === client : pod.uid === uid)),
  );
  if (reports.some(({ leader }) => leader !== null)) return { type: 'has-leader' };

  const known = reports.flatMap(({ cluster }) => cluster ?? []);
  const [lost] = known.toSorted((one, other) => other.firstIndex - one.firstIndex);
  const ofLost = reports.filter(({ cluster }) => cluster !== null && cluster.id === lost?.id);
  const voters = votersOf(ofLost);
  const missing = voters.filter(({ name }) => !ofLost.some((report) => report.name === name));
  const plan = {
    lost,
    family: lost?.family ?? familyOf(self),
    missingVoters: missing.flatMap(({ name, client }) => (client === null ? [] : { name, client })),
  };

  const obstacles = pods.flatMap((pod) => {
    const reason = objectionTo(pod, observation, self, clientOf) ?? foreignClusterIn(pod, reports, lost);
    return reason === undefined ? [] : [{ name: pod.name, reason }];
  });
  // Other instances query only the pods in the list. If this pod is missing from it, they would not notice that this
  // pod is creating a cluster.
  if (!listed.some(({ uid }) => uid === self.uid))
    obstacles.push({ name: self.name, reason: 'runs this instance, but is not listed as running' });
  if (obstacles.length > 0) return { type: 'blocked', plan, obstacles };

  const hasNoLog = ofLost.every(({ name }) => name === null);
  const lacksQuorum = hasNoLog || (voters.length > 0 && 2 * missing.length >= voters.length);
  const leaderlessMs = Math.min(...reports.flatMap((report) => (report.cluster === null ? [] : report.leaderlessMs)));
  const waitMs = Math.max(0, (lacksQuorum ? LEADERLESS_WITHOUT_QUORUM_MS : NO_QUORUM_AFTER_MS) - leaderlessMs);
  return { type: 'clear', plan, waitMs };
}

/** Returns why a listed pod prevents a new cluster: it may serve one that this instance cannot see or stop. */
function objectionTo(
  pod: Pod,
  { reports, unreachable }: Observation,
  self: PodIdentity,
  clientOf: (ip: string) => string,
): string | undefined {
  if (pod.hasEnded) return undefined;
  if (pod.gracePeriodSeconds === 0)
    return 'has terminationGracePeriodSeconds: 0, so the API drops deleted pods that are still running. Raise that setting';
  if (!pod.hasStarted) return undefined;
  const report = reports.find((each) => each.pod?.uid === pod.uid);
  if (report?.pod?.selector === self.selector) return undefined;
  if (report?.pod !== undefined) return `uses another selector (${report.pod.selector})`;
  if (pod.ip === undefined) return 'has no address, and may hold a vote';
  const client = clientOf(pod.ip);
  if (reports.some((each) => each.client === client && each.pod === undefined))
    return "does not use peers: 'kubernetes:…'";
  const cause = unreachable.find((each) => each.client === client)?.reason ?? 'another pod has that address';
  const state = pod.isTerminating ? 'is terminating, ' : '';
  return `${state}does not respond at ${addressOf(client)} (${cause}), and may hold a vote`;
}

/** Returns a reason if the pod's cluster is unrelated to `lost`. Only an operator can choose which one to continue. */
function foreignClusterIn(pod: Pod, reports: readonly Report[], lost: ClusterRecord | undefined): string | undefined {
  const cluster = reports.find((report) => report.pod?.uid === pod.uid)?.cluster ?? undefined;
  if (cluster === undefined || lost === undefined || cluster.id === lost.id || isLater(lost, cluster)) return undefined;
  return `belongs to cluster ${cluster.id}, which is unrelated to the later cluster ${lost.id}. A pod's data ends with the pod, so keep the cluster that the application has been using, and delete the pods of the other`;
}

/** Returns the voters according to the instance with the highest log index. Empty if no instance knows them. */
function votersOf(reports: readonly Report[]): readonly Member[] {
  const [latest] = reports.filter(({ members }) => members.length > 0).sort((one, other) => other.index - one.index);
  return latest?.members.filter(({ role }) => role === 'voter') ?? [];
}

/** Whether a report comes from an address that a pod of another namespace has taken over. */
export function isOfOtherNamespace({ pod }: Report, self: PodIdentity): boolean {
  return pod !== undefined && pod.namespace !== self.namespace;
}

/**
 * Returns why an instance whose pod does not match the selector prevents a new cluster, or undefined if it does not.
 */
export function objectionOfOutsider(report: Report, self: PodIdentity): string | undefined {
  const { cluster, pod } = report;
  if (isOfOtherNamespace(report, self)) return undefined;
  if (cluster !== null) return `does not match the selector, but belongs to cluster ${cluster.id}`;
  // While a label is being changed, the pods with the old label and those with the new one may both be about to create
  // a cluster. To break the tie, the selector that sorts first wins.
  if (pod?.isInitializing === true && pod.selector < self.selector)
    return `is creating a cluster for the selector ${pod.selector}`;
  return undefined;
}

/**
 * Whether a pod outside the selector is the pod of a missing voter, as after a change of its label. That pod still
 * exists, so its voter may be running even if it does not respond. A member's name is the beginning of its host name
 * plus a random suffix.
 */
export function isPodOfMissingVoter(
  { name, ip }: Pod,
  { missingVoters }: Plan,
  clientOf: (ip: string) => string,
): boolean {
  const host = name.replace(/\..*/, '').slice(0, MAX_HOST_IN_NAME);
  const client = ip === undefined ? undefined : clientOf(ip);
  return missingVoters.some((voter) => voter.client === client && voter.name.replace(/-[^-]*$/, '') === host);
}

/** Returns the running pods that may create a cluster, oldest first. */
export function bySeniority(pods: readonly Pod[]): Pod[] {
  return pods
    .filter((pod) => mayRun(pod) && !pod.isTerminating)
    .sort((one, other) => one.createdMs - other.createdMs || (one.uid < other.uid ? -1 : 1));
}

/** Returns a pod's position in `bySeniority`, or undefined if it has none. */
export function rankOf(pods: readonly Pod[], uid: string): number | undefined {
  const rank = bySeniority(pods).findIndex((pod) => pod.uid === uid);
  return rank < 0 ? undefined : rank;
}
