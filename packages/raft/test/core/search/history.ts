/** The safety properties that span members: those of figure 3 of the Raft paper, and linearizable reads. */
import type { MemberState, Step } from './member-graph.ts';

interface Facts {
  /** The leader of each term. */
  readonly leaders: Readonly<Record<number, string>>;
  /** Each committed entry, with the term in which it was first committed. */
  readonly committed: readonly { readonly entry: string; readonly inTerm: number }[];
  /** Each unconfirmed read, with the last index that any member had committed when it was requested. */
  readonly reads: readonly { readonly member: string; readonly round: number; readonly atLeast: number }[];
}

/** What has happened in a schedule so far. Schedules with the same facts share one object. */
export class History {
  readonly number: number;
  readonly #facts: Facts;
  readonly #all: Map<string, History>;
  readonly #after = new Map<Step, History | string>();

  constructor(facts: Facts = { leaders: {}, committed: [], reads: [] }, all = new Map<string, History>()) {
    this.number = all.size;
    this.#facts = facts;
    this.#all = all.set(JSON.stringify(facts), this);
  }

  /** Returns the history after `step`, or the property that the step violates. */
  after(step: Step): History | string {
    let after = this.#after.get(step);
    if (after === undefined) {
      const facts = step.fault ?? factsAfter(this.#facts, step);
      after =
        typeof facts === 'string' ? facts : (this.#all.get(JSON.stringify(facts)) ?? new History(facts, this.#all));
      this.#after.set(step, after);
    }
    return after;
  }
}

function factsAfter(before: Facts, { to: { status, log }, requestedRound, confirmedReads }: Step): Facts | string {
  const { id, term, commitIndex } = status;
  const isLeader = status.role === 'leader';
  if (isLeader && (before.leaders[term] ?? id) !== id) return 'two members lead in one term';
  const leaders = isLeader ? { ...before.leaders, [term]: id } : before.leaders;

  for (const [position, { entry, inTerm }] of before.committed.entries()) {
    if (log[position] === entry) continue;
    if (position < commitIndex) return 'two entries are committed at one index';
    if (isLeader && inTerm < term) return 'a leader lacks a committed entry';
  }
  const added = log.slice(before.committed.length, commitIndex).map((entry) => ({ entry, inTerm: term }));
  const committed = [...before.committed, ...added];

  const requested =
    requestedRound === undefined ? [] : [{ member: id, round: requestedRound, atLeast: before.committed.length }];
  const reads: Facts['reads'][number][] = [];
  for (const read of [...before.reads, ...requested]) {
    const confirmed = read.member === id ? confirmedReads.find(({ round }) => round >= read.round) : undefined;
    if (confirmed !== undefined && confirmed.index < read.atLeast) return 'a read misses a committed entry';
    if (confirmed === undefined && (read.member !== id || isLeader)) reads.push(read);
  }
  return { leaders, committed, reads };
}

/** A leader may count an entry for a member only if that member's disk has it, or a later leader has replaced it. */
export function miscountedEntry(members: readonly MemberState[]): string | undefined {
  for (const { status, matches, log } of members) {
    if (status.role !== 'leader') continue;
    const isWrong = members.some((member, position) => {
      const last = (matches[position] ?? 0) - 1;
      return last >= 0 && member.status.term <= status.term && member.disk[last] !== log[last];
    });
    if (isWrong) return 'a leader counts an entry that a member has not stored';
  }
  return undefined;
}
