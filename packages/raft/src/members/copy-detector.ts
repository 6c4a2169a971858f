import type { LogIndex, NodeId } from '../core/ids.ts';
import type { Message } from '../core/message.ts';
import type { RaftStatus } from '../core/options.ts';
import type { JoinProbe } from '../node/transport.ts';

/** How long a peer's answer stays valid, in milliseconds. */
const ANSWER_VALID_MS = 2000;
/**
 * How long a peer's objection stays valid, in milliseconds. Longer than an answer, because a peer that refuses this
 * node is asked less often.
 */
const OBJECTION_VALID_MS = 8000;
/** If all members have answered and none has led for this long, no other node can have what this one lacks. */
const UNLED_MS = 10_000;

/** The last entry of a log. */
interface LogEnd {
  readonly term: number;
  readonly index: number;
}

function isBehind(one: LogEnd, other: LogEnd): boolean {
  return one.term < other.term || (one.term === other.term && one.index < other.index);
}

/** This node's current view of its log and its cluster. */
export interface LocalProgress {
  readonly status: RaftStatus;
  /** Term of the last entry of this node's log. */
  readonly lastTerm: number;
  /** Voters of the configuration in force, and of all later configurations in the log. */
  readonly voters: ReadonlySet<NodeId>;
}

/**
 * Keeps a possible copy of a data directory from voting. Such a directory is "in doubt". It may have less than was
 * acknowledged in its name, or another node may run with it. Reasons are that the directory was copied, moved or
 * restored, or that a peer knows a later start of it. While it is in doubt, the node does not vote or campaign. The
 * doubt ends if
 * - a leader admits this node, and it has everything that the leader had at that time; or
 * - all voters answer, nobody objects, and nobody has led for a while, because the whole cluster was moved. Two
 *   older copies could then outvote the member that has everything. So until this node has a log as up to date as the
 *   best that a voter reported, it does not campaign, and votes only for a candidate that has such a log.
 *
 * At first the node is `apart`: it makes no links that others would take for the member's. That ends when a peer dials
 * the member at this node's address. So a copy that is started elsewhere stays apart, even while the original is frozen
 * or restarted.
 */
export class CopyDetector {
  readonly #id: NodeId;
  #why: string | undefined;
  #isApart = false;
  /** Whether this node has had a leader without interruption since the doubt ended. */
  #isProven = false;
  #admission: { readonly by: NodeId; readonly lastIndex: LogIndex } | undefined;
  /** The last answer of each peer. Versions before 0.3.0 do not report the `end` of their log. */
  readonly #answers = new Map<NodeId, { readonly atMs: number; readonly end: LogEnd | undefined }>();
  /**
   * The most up-to-date log that a voter reported when the doubt timed out. Cleared once this node has caught up with
   * it.
   */
  #best: (LogEnd & { readonly of: NodeId }) | undefined;
  #objection: { readonly reason: string; readonly atMs: number } | undefined;
  #agreedSinceMs: number | undefined;

  constructor(id: NodeId) {
    this.#id = id;
  }

  get isOpen(): boolean {
    return this.#why !== undefined;
  }

  /** Whether this node votes and campaigns like any other. */
  get isOver(): boolean {
    return !this.isOpen && this.#best === undefined;
  }

  /** Whether this node must not make links that carry Raft's messages. */
  get isApart(): boolean {
    return this.isOpen && this.#isApart;
  }

  /**
   * Whether objections to this directory are out of date: a leader has brought it up to date, and the node has followed
   * one since.
   */
  get isProven(): boolean {
    return this.#isProven;
  }

  /**
   * Whether to handle this message. A leader's messages are accepted only after it has admitted this node: until then,
   * it may count entries as acknowledged that are lost here. Vote requests and `timeout-now` are ignored, because this
   * node neither votes nor campaigns.
   */
  accepts(message: Message): boolean {
    const { type, from } = message;
    if (this.isOpen) return type !== 'vote-request' && type !== 'timeout-now' && this.#admission?.by === from;
    if (this.#best === undefined || message.type !== 'vote-request') return true;
    return !isBehind({ term: message.lastLogTerm, index: message.lastLogIndex }, this.#best);
  }

  begin(why: string, isApart: boolean): void {
    this.#why = why;
    this.#isApart = isApart;
    this.#isProven = false;
    this.#best = undefined;
    this.#admission = undefined;
    this.#answers.clear();
    this.#objection = undefined;
    this.#agreedSinceMs = undefined;
  }

  end(): void {
    this.#why = undefined;
    this.#best = undefined;
  }

  /**
   * Called when a peer connects to this node's address to reach this member, which shows that this node is not a stray
   * copy.
   */
  onSought(): void {
    this.#isApart = false;
  }

  onProbe(from: NodeId, probe: JoinProbe, nowMs: number): void {
    if (probe.verdict === 'another-instance') return;
    const { lastTerm: term, lastIndex: index } = probe;
    const end = term === undefined || index === undefined ? undefined : { term, index };
    this.#answers.set(from, { atMs: nowMs, end });
    if (probe.verdict !== 'admitted') return;
    // The first versions do not report the leader's last index.
    if (this.#admission?.by !== from) this.#admission = { by: from, lastIndex: (probe.lastIndex ?? 0) as LogIndex };
  }

  /** A peer has closed its link to this node for this reason. `isElsewhere`: the member runs at another place. */
  onObjection(by: NodeId, reason: string, isElsewhere: boolean, nowMs: number): void {
    this.#answers.delete(by);
    this.#objection = { reason, atMs: nowMs };
    if (isElsewhere) this.#isApart = true;
  }

  /** Returns a description of what this node waits for. Returns undefined once the doubt is over. */
  check(standing: LocalProgress, nowMs: number): string | undefined {
    const { status, voters } = standing;
    const why = this.#why;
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
    if (isUnled || isAlone || hasCaughtUp) {
      this.end();
      this.#isProven = hasCaughtUp;
      if (!hasCaughtUp) this.#best = this.#bestOf(others);
      return this.#whyBehind(standing);
    }
    if (objection !== undefined) return objection;
    if (this.#isApart) return `${why}, and no other node has connected to ${this.#id} at this address`;
    if (status.leader !== undefined) return `${why}: this node is being brought up to date by ${status.leader}`;
    return silent.length > 0
      ? `${why}: waiting for a leader to admit this node, or for ${silent.join(', ')} to answer`
      : `${why}: waiting for a leader to admit this node; all members answer, and if there is no leader for ${UNLED_MS / 1000} s, they continue with the most up-to-date log`;
  }

  #bestOf(voters: readonly NodeId[]): (LogEnd & { readonly of: NodeId }) | undefined {
    let best: (LogEnd & { readonly of: NodeId }) | undefined;
    for (const voter of voters) {
      const end = this.#answers.get(voter)?.end;
      if (end !== undefined && (best === undefined || isBehind(best, end))) best = { ...end, of: voter };
    }
    return best;
  }

  #whyBehind({ status, lastTerm }: LocalProgress): string | undefined {
    const best = this.#best;
    if (best === undefined) return undefined;
    const isStable = status.stableIndex >= Math.min(status.lastIndex, best.index);
    if (isStable && !isBehind({ term: lastTerm, index: status.lastIndex }, best)) {
      this.#best = undefined;
      return undefined;
    }
    return `this data directory may be an older copy, and ${best.of} has a newer log: waiting for a leader that has it`;
  }
}
