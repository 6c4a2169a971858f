import type { LogIndex, NodeId, Term } from '../core/ids.ts';
import { isOlder, type LogPoint } from '../core/log.ts';
import type { Message } from '../core/message.ts';
import type { RaftStatus } from '../core/options.ts';
import { type JoinProbe, logPointIn } from '../node/transport.ts';

/** How long a peer's answer to a probe stays valid, in milliseconds. */
const ANSWER_VALID_MS = 2000;
/**
 * How long a peer's refusal of this node stays valid, in milliseconds. Longer than `ANSWER_VALID_MS`, because a peer
 * that refuses this node is contacted less often.
 */
const OBJECTION_VALID_MS = 8000;
/**
 * If all voters answer and none has been leader for this long, the whole cluster is assumed to have been moved or
 * restored, and this node may vote again.
 */
const UNLED_MS = 10_000;

export const COPIED = 'this data directory was copied, moved or restored';

/** This node's current view of its log and its cluster. */
export interface LocalProgress {
  readonly status: RaftStatus;
  /** Term of the last entry of this node's log. */
  readonly lastTerm: Term;
  /** Voters of the configuration in force, and of all later configurations in the log. */
  readonly voters: ReadonlySet<NodeId>;
}

/** The check that an only voter waits for if its data directory may be a copy. */
export interface PendingCopyCheck {
  /** The members, including this node, with the last peer addresses in the log, committed or not. */
  readonly members: ReadonlyMap<NodeId, string | undefined>;
  /** Whether `outdated` was reported, which later findings and restarts do not undo. */
  readonly isOutdated: boolean;
}

export type CopyFinding =
  | { readonly type: 'clear' }
  /** Another process runs as this member. */
  | { readonly type: 'running'; readonly evidence: string }
  /** The member `by` has committed entries beyond this node's log. */
  | { readonly type: 'outdated'; readonly by: string };

/**
 * Keeps a possible copy of a data directory from voting. Such a directory is "in doubt": it may lack entries that the
 * member has acknowledged, or another node may be running on the original. That is suspected if the directory was
 * copied, moved or restored, or if a peer knows a later start of it. While it is in doubt, the node does not vote or
 * campaign. The doubt ends if
 * - a leader admits this node, and it has every entry that the leader had at that time; or
 * - it is the only voter, and the application's check, if there is one, finds no original and no later commit. The
 *   original may have used further indexes, so with `raisesIndex` the node must then skip those; or
 * - all voters answer, none refuses this node, and there has been no leader for a while, because the whole cluster was
 *   moved. Two older copies could then outvote the member that has everything. So until this node's log is as up to
 *   date as the best that a voter reported, it does not campaign, and votes only for a candidate that has such a log.
 *
 * At first the node is isolated (`isApart`): it only probes its peers, and opens no Raft connections. That ends when a
 * peer dials the member at this node's address. So a copy that is started elsewhere stays isolated, even while the
 * original is frozen or restarted.
 */
export class CopyDetector {
  readonly #id: NodeId;
  readonly #hasCopyCheck: boolean;
  readonly #raisesIndex: boolean;
  #awaitsCheck = false;
  /** Set while a cleared only voter raises its index: the index that it has chosen, or why it cannot choose one. */
  #raise: Partial<{ readonly index: number; readonly problem: string }> | undefined;
  #isRoutine = false;
  #finding: CopyFinding | undefined;
  #why: string | undefined;
  #isApart = false;
  /** Whether this node has had a leader without interruption since a leader cleared it of being a stale copy. */
  #isProven = false;
  #admission: { readonly by: NodeId; readonly lastIndex: LogIndex } | undefined;
  /** Each peer's last answer to a probe. An empty peer reports no `end`. */
  readonly #answers = new Map<NodeId, { readonly atMs: number; readonly end: LogPoint | undefined }>();
  /**
   * If this node resumed voting without being admitted by a leader: the end of the most up-to-date log that any voter
   * reported. Cleared once this node has caught up with that log.
   */
  #best: (LogPoint & { readonly of: NodeId }) | undefined;
  #objection: { readonly reason: string; readonly atMs: number } | undefined;
  #agreedSinceMs: number | undefined;

  constructor(id: NodeId, hasCopyCheck: boolean, raisesIndex: boolean) {
    this.#raisesIndex = raisesIndex;
    this.#id = id;
    this.#hasCopyCheck = hasCopyCheck;
  }

  /** Whether this node is the only voter, and waits for `onFinding`. */
  get awaitsCheck(): boolean {
    return this.isOpen && this.#awaitsCheck;
  }

  /** Whether this node is the only voter, and has been cleared, but its index is not raised yet. */
  get awaitsRaise(): boolean {
    return this.#raise !== undefined;
  }

  /** Whether the last raise is that of an only member's start, without any sign of a copy. */
  get isRoutine(): boolean {
    return this.#isRoutine;
  }

  get isOutdated(): boolean {
    return this.#finding?.type === 'outdated';
  }

  get isOpen(): boolean {
    return this.#why !== undefined;
  }

  /** Whether this node is not, or no longer, suspected to be a copy, and so votes and campaigns normally. */
  get isOver(): boolean {
    return !this.isOpen && this.#best === undefined && this.#raise === undefined;
  }

  /**
   * Whether this node may be running on a copy of a member's data directory, and so must only probe its peers and open
   * no Raft connections.
   */
  get isApart(): boolean {
    return this.isOpen && this.#isApart;
  }

  /**
   * Whether peers' claims that this data directory is a copy can be ignored: a leader has brought it up to date, and
   * the node has had a leader ever since.
   */
  get isProven(): boolean {
    return this.#isProven;
  }

  /**
   * Whether the Raft node may process this message. While the data directory may be a copy, only messages from a leader
   * that has admitted this node are accepted: other leaders may count entries as acknowledged that are lost here. Vote
   * requests and `timeout-now` are then ignored, because this node neither votes nor campaigns.
   */
  accepts(message: Message): boolean {
    const { type, from } = message;
    if (this.#raise !== undefined) return false;
    if (this.isOpen) return type !== 'vote-request' && type !== 'timeout-now' && this.#admission?.by === from;
    if (this.#best === undefined || message.type !== 'vote-request') return true;
    return !isOlder({ term: message.lastLogTerm, index: message.lastLogIndex }, this.#best);
  }

  begin(why: string, isApart: boolean): void {
    this.#why = why;
    this.#awaitsCheck = false;
    this.#raise = undefined;
    this.#isRoutine = false;
    this.#finding = undefined;
    this.#isApart = isApart;
    this.#isProven = false;
    this.#best = undefined;
    this.#admission = undefined;
    this.#answers.clear();
    this.#objection = undefined;
    this.#agreedSinceMs = undefined;
  }

  /** Keeps an only member from campaigning until `onRaise` has an index that it has applied. */
  beginRoutineRaise(): void {
    this.#raise = {};
    this.#isRoutine = true;
  }

  end(): void {
    this.#why = undefined;
    this.#raise = undefined;
    this.#best = undefined;
  }

  /**
   * Called when a peer connects to this node's address to reach this member, which shows that this node is not a stray
   * copy.
   */
  onSought(): void {
    this.#isApart = false;
  }

  onFinding(finding: CopyFinding): void {
    this.#finding = finding;
  }

  onRaise(outcome: { readonly index: number } | { readonly problem: string }): void {
    this.#raise = outcome;
  }

  onProbe(from: NodeId, probe: JoinProbe, nowMs: number): void {
    if (probe.verdict === 'another-instance') return;
    this.#answers.set(from, { atMs: nowMs, end: logPointIn(probe) });
    if (probe.verdict !== 'admitted') return;
    if (this.#admission?.by !== from) this.#admission = { by: from, lastIndex: probe.lastIndex as LogIndex };
  }

  /** Records that a peer has refused this node as a copy. `isElsewhere` means that the member is running elsewhere. */
  onObjection(by: NodeId, reason: string, isElsewhere: boolean, nowMs: number): void {
    this.#answers.delete(by);
    this.#objection = { reason, atMs: nowMs };
    if (isElsewhere) this.#isApart = true;
  }

  /**
   * Ends the suspicion that the data directory is a copy, if its conditions are met. Returns a description of what the
   * node still waits for, or undefined if it may serve.
   */
  check(standing: LocalProgress, nowMs: number): string | undefined {
    const { status, voters } = standing;
    const why = this.#why;
    if (this.#raise !== undefined) return this.#whyUnraised(status);
    if (why === undefined) {
      this.#isProven &&= status.leader !== undefined;
      return this.#whyBehind(standing);
    }
    const others = [...voters].filter((voter) => voter !== this.#id);
    const silent = others.filter((voter) => nowMs - (this.#answers.get(voter)?.atMs ?? -Infinity) > ANSWER_VALID_MS);
    const objection =
      this.#objection !== undefined && nowMs - this.#objection.atMs <= OBJECTION_VALID_MS
        ? this.#objection.reason
        : undefined;
    const isAgreed = silent.length === 0 && objection === undefined && status.leader === undefined && voters.size > 0;
    this.#agreedSinceMs = isAgreed ? (this.#agreedSinceMs ?? nowMs) : undefined;
    const isUnled = this.#agreedSinceMs !== undefined && nowMs - this.#agreedSinceMs >= UNLED_MS;
    const isAlone = others.length === 0 && voters.has(this.#id);
    const { lastIndex } = this.#admission ?? {};
    const hasCaughtUp = lastIndex !== undefined && status.leader !== undefined && status.commitIndex >= lastIndex;
    const isCleared = isAlone ? !this.#hasCopyCheck || this.#finding?.type === 'clear' : isUnled;
    if (isCleared || hasCaughtUp) {
      this.end();
      this.#isProven = hasCaughtUp;
      if (isAlone && this.#raisesIndex && status.leader === undefined) {
        this.#raise = {};
        return this.#whyUnraised(status);
      }
      if (!hasCaughtUp) this.#best = this.#bestOf(others);
      return this.#whyBehind(standing);
    }
    // Until the log is replayed, the members may be former ones.
    this.#awaitsCheck = isAlone && status.leader === undefined && status.appliedIndex >= status.commitIndex;
    if (isAlone && status.leader === undefined) return `${why}: ${this.#whyUnchecked()}`;
    if (objection !== undefined) return objection;
    if (this.#isApart) return `${why}, and no other node has connected to ${this.#id} at this address`;
    if (status.leader !== undefined) return `${why}: this node is being brought up to date by ${status.leader}`;
    return silent.length > 0
      ? `${why}: waiting for a leader to admit this node, or for ${silent.join(', ')} to answer`
      : `${why}: waiting for a leader to admit this node; all members answer, and if there is no leader for ${UNLED_MS / 1000} s, they continue with the most up-to-date log`;
  }

  #whyUnraised({ appliedIndex }: RaftStatus): string | undefined {
    const { index = Number.POSITIVE_INFINITY, problem } = this.#raise ?? {};
    if (appliedIndex < index) return `${COPIED}: ${problem ?? 'raising its log index above those of the original'}`;
    this.#raise = undefined;
    return undefined;
  }

  #whyUnchecked(): string {
    const finding = this.#finding;
    if (!this.#awaitsCheck) return 'replaying its log';
    if (finding?.type === 'outdated') return `${finding.by} has committed entries that it lacks`;
    return finding?.type === 'running' ? finding.evidence : `checking that ${this.#id} runs nowhere else`;
  }

  #bestOf(voters: readonly NodeId[]): (LogPoint & { readonly of: NodeId }) | undefined {
    let best: (LogPoint & { readonly of: NodeId }) | undefined;
    for (const voter of voters) {
      const end = this.#answers.get(voter)?.end;
      if (end !== undefined && (best === undefined || isOlder(best, end))) best = { ...end, of: voter };
    }
    return best;
  }

  #whyBehind({ status, lastTerm }: LocalProgress): string | undefined {
    const best = this.#best;
    if (best === undefined) return undefined;
    const isStable = status.stableIndex >= Math.min(status.lastIndex, best.index);
    if (isStable && !isOlder({ term: lastTerm, index: status.lastIndex }, best)) {
      this.#best = undefined;
      return undefined;
    }
    return `this data directory may be an older copy, and ${best.of} has a newer log: waiting for a leader that has it`;
  }
}
