import type { NodeId } from '@lockd/raft';

/** Durations are in milliseconds. */
export const AUTOPILOT = {
  voters: 3,
  /** Voters and learners. Spare learners let a scale-down replace all voters at once. */
  seats: 7,
  /** Bounds the members if instances crash in a loop, because a silent member occupies no seat. */
  maxMembers: 32,
  /** A voter has failed after this much silence or disk trouble. */
  failedAfterMs: 5000,
  /** A leaving voter waits this long for three eligible members, before the cluster shrinks to one voter. */
  shrinkAfterMs: 1000,
  removeAfterMs: 30_000,
  /** A new leader keeps the voters for this long. It does not know yet which members are leaving, and might promote them. */
  keepVotersMs: 500,
} as const;

/** What the leader knows about a member, itself included. A new leader counts all durations from zero. */
export interface MemberView {
  readonly name: NodeId;
  readonly isVoter: boolean;
  /** Whether the member is responsive and caught up, and its disk works. */
  readonly isHealthy: boolean;
  readonly silentMs: number;
  /** For how long the member has answered without storing entries. */
  readonly stalledMs: number;
  /** Time since the member announced that it leaves. Undefined if it stays. */
  readonly leavingMs: number | undefined;
  /** When the member's process started, by its wall clock. Only ranks equally eligible members. */
  readonly startedMs: number;
}

/** The leader's view of a cluster in which no change is under way. */
export type ClusterView = SeatsView | ListedView;

/** A cluster of embedded instances, which come and go. */
export interface SeatsView {
  readonly mode: 'seats';
  readonly leader: NodeId;
  /** Time since it began to lead. */
  readonly ledMs: number;
  readonly members: readonly MemberView[];
  /** Instances that ask for a seat, the first one first. */
  readonly applicants: readonly NodeId[];
}

/** A standalone cluster, whose members are listed in `--initial-cluster`. */
export interface ListedView {
  readonly mode: 'listed';
  readonly members: readonly MemberView[];
  readonly listed: readonly NodeId[];
  /** Listed names at whose address a node with an empty, unregistered data directory answers. */
  readonly empty: readonly NodeId[];
  /** Whether every member has announced `--autopilot`. */
  readonly isEnabled: boolean;
}

export type Change =
  | { readonly type: 'add' | 'remove'; readonly name: NodeId }
  /** These members become the voters, in one joint change. All other voters become learners. */
  | { readonly type: 'voters'; readonly voters: readonly NodeId[] };

/**
 * The leader's answers to a join or leave request.
 * - `waiting`: the request is accepted, and the instance must repeat it.
 * - `member`: the instance is a member that has not caught up. `caught-up`: it has.
 * - `removed`: the instance is not a member, and the cluster does not need its data.
 */
export const SEATS = ['waiting', 'member', 'caught-up', 'full', 'removed', 'unsupported-level'] as const;
export type Seat = (typeof SEATS)[number];

/** The autopilot's policy: returns the next change of the members, or undefined if there is nothing to do. */
export function nextChange(view: ClusterView): Change | undefined {
  if (view.mode === 'listed') return view.isEnabled ? replacement(view) : undefined;
  return newVoters(view) ?? admission(view) ?? retirement(view);
}

export function freeSeats(members: readonly MemberView[]): number {
  return Math.min(AUTOPILOT.seats - members.filter(isSeated).length, AUTOPILOT.maxMembers - members.length);
}

function newVoters({ leader, ledMs, members }: SeatsView): Change | undefined {
  const voters = members.filter(({ isVoter }) => isVoter);
  const isIntact = voters.length === AUTOPILOT.voters && !voters.some((voter) => isLeaving(voter) || hasFailed(voter));
  if (isIntact || ledMs < AUTOPILOT.keepVotersMs) return undefined;
  const eligible = members
    .filter((member) => member.isHealthy && !isLeaving(member))
    // The newest instance may run a release that crashes.
    .sort(
      (one, other) =>
        Number(other.isVoter) - Number(one.isVoter) ||
        Number(other.name === leader) - Number(one.name === leader) ||
        one.startedMs - other.startedMs,
    )
    .map(({ name }) => name);
  if (eligible.length >= AUTOPILOT.voters) return { type: 'voters', voters: eligible.slice(0, AUTOPILOT.voters) };
  // Silence alone never shrinks the quorum: the silent voters may be the ones that survive.
  const mustShrink = voters.some(({ leavingMs = 0 }) => leavingMs >= AUTOPILOT.shrinkAfterMs);
  // Never two voters, because either crash would stop the cluster.
  return mustShrink && eligible.length > 0 ? { type: 'voters', voters: eligible.slice(0, 1) } : undefined;
}

function admission({ members, applicants: [name] }: SeatsView): Change | undefined {
  return name !== undefined && freeSeats(members) > 0 ? { type: 'add', name } : undefined;
}

function retirement({ members }: SeatsView): Change | undefined {
  const learners = members.filter(({ isVoter }) => !isVoter);
  const gone = learners.find((learner) => isLeaving(learner) || learner.silentMs >= AUTOPILOT.removeAfterMs);
  // Silent members may return after their seats were given away.
  const isCrowded = members.filter(isSeated).length > AUTOPILOT.seats;
  const [newest] = isCrowded ? learners.filter(isSeated).sort((one, other) => other.startedMs - one.startedMs) : [];
  const name = (gone ?? newest)?.name;
  return name === undefined ? undefined : { type: 'remove', name };
}

/** The steps of `lockd member replace`. Each follows from the view alone, so a new leader continues where the last one stopped. */
function replacement({ members, listed, empty }: ListedView): Change | undefined {
  const ready = members.find(({ name, isVoter, isHealthy }) => !isVoter && isHealthy && listed.includes(name));
  if (ready !== undefined) {
    const voters = members.filter(({ isVoter }) => isVoter).map(({ name }) => name);
    return { type: 'voters', voters: [...voters, ready.name] };
  }
  const absent = empty.find((name) => !members.some((member) => member.name === name));
  if (absent !== undefined) return { type: 'add', name: absent };
  const lost = members.find(({ name, silentMs }) => silentMs >= AUTOPILOT.failedAfterMs && empty.includes(name));
  return lost === undefined ? undefined : { type: 'remove', name: lost.name };
}

function isLeaving({ leavingMs }: MemberView): boolean {
  return leavingMs !== undefined;
}

function hasFailed({ silentMs, stalledMs }: MemberView): boolean {
  return Math.max(silentMs, stalledMs) >= AUTOPILOT.failedAfterMs;
}

function isSeated(member: MemberView): boolean {
  return !isLeaving(member) && member.silentMs < AUTOPILOT.failedAfterMs;
}
