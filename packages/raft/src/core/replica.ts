import { decodeConfiguration } from './configuration-codec.ts';
import { ENTRY_KIND, type EntryRun } from './entry-run.ts';
import { COUNTER_MAX, type LogIndex, type NodeId, type Term } from './ids.ts';
import type { AppendRequest, Heartbeat, SnapshotRequest } from './message.ts';
import type { NodeState } from './node-state.ts';
import type { ForgottenLog } from './ready.ts';

/** How a follower handles the messages of its leader (§5.3, §7). All of them are of the current term. */

/**
 * Handles AppendEntries. Appends the entries if this log matches at `previousIndex`. Otherwise rejects them, with a
 * hint where the logs may match.
 */
export function receiveAppend(state: NodeState, message: AppendRequest): void {
  if (!isWellFormed(message)) return;
  const { log } = state;
  const contradiction = findContradiction(state, message);
  if (contradiction !== undefined) {
    const { commitIndex: acknowledgedIndex } = state;
    state.forgot({ leader: message.from, acknowledgedIndex, lastIndex: log.lastIndex, conflict: contradiction });
    return;
  }
  // The leader has every committed entry (§5.4), so the logs match up to the commit index, even where this log is
  // compacted. So do not reject a delayed append, or one that starts at a compacted entry (known bugs 16, 19).
  const isShared =
    message.previousIndex <= state.commitIndex || log.hasPoint(message.previousIndex, message.previousTerm);
  if (!isShared) {
    refuse(state, message);
    return;
  }
  const runs = after(message.runs, state.commitIndex);
  const conflict = log.findConflict(runs);
  if (conflict !== undefined) {
    // Truncate only at a real conflict. An append that ends early implies nothing about the entries after it (§5.3,
    // known bug 16).
    const added = after(runs, (conflict - 1) as LogIndex);
    if (!added.every(hasReadableConfigurations)) return;
    for (const run of added) state.append(run);
  }
  const lastOfMessage = message.runs.at(-1)?.lastIndex ?? message.previousIndex;
  const matchIndex = lastOfMessage > state.commitIndex ? lastOfMessage : state.commitIndex;
  // Commit only what this message verified. Later entries in this log may be another leader's (known bug 18).
  state.commitTo(min(message.commitIndex, lastOfMessage));
  acknowledge(state, message.from, matchIndex);
}

/**
 * Finds an entry that is committed here but has another term at the leader. Raft excludes this (§5.4.3), unless a copy
 * of a member's directory has voted. Without this check the logs would stay different forever, because committed
 * entries are not compared again.
 */
function findContradiction(state: NodeState, message: AppendRequest): ForgottenLog['conflict'] {
  const { log, commitIndex } = state;
  const compare = (index: number, leaderTerm: Term): ForgottenLog['conflict'] => {
    // The term is undefined if the entry is compacted.
    const term = index <= commitIndex ? log.termAt(index as LogIndex) : undefined;
    return term === undefined || term === leaderTerm ? undefined : { index: index as LogIndex, term, leaderTerm };
  };
  let conflict = compare(message.previousIndex, message.previousTerm);
  for (const { firstIndex, lastIndex, term } of message.runs) {
    if (conflict !== undefined || firstIndex > commitIndex) break;
    // Terms never decrease along a log, so it is enough to compare the first and last committed entry of each batch.
    conflict = compare(firstIndex, term) ?? compare(Math.min(lastIndex, commitIndex), term);
  }
  return conflict;
}

/** Handles a heartbeat. The response confirms the leader's ReadIndex round: this node is still in the leader's term. */
export function receiveHeartbeat(state: NodeState, message: Heartbeat): void {
  const { lastIndex } = state.log;
  if (message.commitIndex > lastIndex) {
    // A heartbeat's commit index never exceeds what this node has acknowledged. Within a term, acknowledged entries are
    // never truncated, so the disk must have lost them (known bug 24).
    state.forgot({ leader: message.from, acknowledgedIndex: message.commitIndex, lastIndex });
    return;
  }
  state.commitTo(message.commitIndex);
  state.send({ type: 'heartbeat-response', from: state.id, to: message.from, term: state.term, round: message.round });
}

/**
 * Handles a snapshot whose content has arrived. It replaces the log only if the log does not have the snapshot's last
 * entry.
 */
export function receiveSnapshot(state: NodeState, message: SnapshotRequest): void {
  const { metadata } = message;
  if (metadata.term > message.term || metadata.index > COUNTER_MAX) return;
  // Install one snapshot at a time. The leader tries again.
  if (state.lane.isInstalling) return;
  if (metadata.index > state.commitIndex) {
    // If the log has the snapshot's last entry, it has all earlier ones too. So just commit them instead of installing
    // the snapshot.
    if (state.log.hasPoint(metadata.index, metadata.term)) state.commitTo(metadata.index);
    else state.acceptSnapshot(metadata);
  }
  acknowledge(state, message.from, state.commitIndex);
}

/** Acknowledges that this log equals the leader's up to `matchIndex`, as soon as that is durable here. */
function acknowledge(state: NodeState, leader: NodeId, matchIndex: LogIndex): void {
  state.sendWhenDurable({
    type: 'append-response',
    from: state.id,
    to: leader,
    term: state.term,
    success: true,
    matchIndex,
    hintIndex: matchIndex,
    hintTerm: state.log.lastTerm,
  });
}

/**
 * Rejects an append, with a hint where the logs may match: the last entry at or before `previousIndex` whose term is at
 * most `previousTerm`, but never before the commit index.
 */
function refuse(state: NodeState, message: AppendRequest): void {
  const { log, commitIndex } = state;
  const point = log.lastPointWithin(message.previousIndex, message.previousTerm);
  const hintIndex = point.index > commitIndex ? point.index : commitIndex;
  state.send({
    type: 'append-response',
    from: state.id,
    to: message.from,
    term: state.term,
    success: false,
    matchIndex: message.previousIndex,
    hintIndex,
    hintTerm: log.termAt(hintIndex) ?? point.term,
  });
}

/** Returns the entries of `runs` after `index`. */
function after(runs: readonly EntryRun[], index: LogIndex): readonly EntryRun[] {
  const first = runs[0];
  if (first === undefined || first.firstIndex > index) return runs;
  const rest: EntryRun[] = [];
  for (const run of runs) {
    if (run.firstIndex > index) rest.push(run);
    else if (run.lastIndex > index) rest.push(run.slice((index + 1) as LogIndex, run.lastIndex));
  }
  return rest;
}

/**
 * Whether the entries follow `previousIndex` without gaps, and their terms never fall and are not after the sender's.
 */
function isWellFormed(message: AppendRequest): boolean {
  let index = message.previousIndex as number;
  let term = message.previousTerm as number;
  for (const run of message.runs) {
    if (run.firstIndex !== index + 1 || run.term < term) return false;
    index = run.lastIndex;
    term = run.term;
  }
  return term <= message.term;
}

/**
 * Whether all configuration entries in the batch can be decoded. An invalid one would stop every node that applies it.
 */
function hasReadableConfigurations({ bytes, start, ends }: EntryRun): boolean {
  let from = start;
  for (let position = 0; position < ends.length; position += 1) {
    const end = ends[position] as number;
    if (bytes[from] === ENTRY_KIND.configuration && decodeConfiguration(bytes.subarray(from + 1, end)) === undefined)
      return false;
    from = end;
  }
  return true;
}

function min(left: LogIndex, right: LogIndex): LogIndex {
  return left < right ? left : right;
}
