import type { LogIndex, ReadRound } from './ids.ts';

/**
 * What a leader knows of one member, and how it sends to that member:
 *
 * ```
 *            refusal, unreachable                 needs a compacted entry
 *   replicate ----------------> probe ----------------------------------> snapshot
 *       ^                        | ^                                         |
 *       +---- acknowledgement ---+ +----- sent, failed, or acknowledged -----+
 * ```
 *
 * - probe: the leader sends one append at a time, to find the point up to which the logs match. It sends the next one
 *   after an answer or a heartbeat.
 * - replicate: the leader sends appends before earlier ones are acknowledged, as far as the window allows.
 * - snapshot: the leader sends nothing until the snapshot has arrived or failed.
 *
 * Always `0 <= match < next`.
 */
export class Progress {
  state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  /** Everything up to this index is durable at the member and equals the leader's log. */
  match: LogIndex = 0 as LogIndex;
  next: LogIndex;
  /** In state `probe`: an append is in flight and not answered yet. */
  isPaused = false;
  /** Whether to send an append even without new entries, as a probe or to carry the commit index. */
  wantsEmptyAppend = true;
  /** In state `replicate`: the commit index that was last sent to the member. */
  sentCommit: LogIndex = 0 as LogIndex;
  /**
   * A client of this member waits for the entry at this index. The leader notifies the member at once when it is
   * committed.
   */
  awaitedIndex: LogIndex = 0 as LogIndex;
  /** When a client of this member last proposed an entry or asked for a read. */
  lastServedMs: number = Number.NEGATIVE_INFINITY;
  /** Whether `batchesForLearners` applies to this member. */
  takesBatches = false;
  /** The end of the log at the last heartbeat. Entries up to here no longer wait for a batch. */
  batchEnd: LogIndex = 0 as LogIndex;
  /** In state `snapshot`: index of the snapshot. Afterwards the member needs only the entries that follow it. */
  pendingSnapshot: LogIndex = 0 as LogIndex;
  /** The newest ReadIndex round that this member has confirmed with a heartbeat response. */
  confirmedRound: ReadRound = 0 as ReadRound;
  lastHeardMs: number;
  /** Time at which the member last had the whole log, or made progress towards it. */
  lastGainMs: number;
  lastRefusedMs: number = Number.NEGATIVE_INFINITY;
  /** When the member last responded while it lacked no entries, or responded for the first time after a silence. */
  lastIdleMs: number;
  /**
   * In state `replicate`: when the member last acknowledged entries, or was last sent an empty append to detect lost
   * ones.
   */
  lastAskedMs: number;
  readonly window: InflightWindow;

  constructor(next: LogIndex, nowMs: number, maxMessages: number, maxBytes: number) {
    this.next = next;
    this.lastHeardMs = nowMs;
    this.lastGainMs = nowMs;
    this.lastIdleMs = nowMs;
    this.lastAskedMs = nowMs;
    this.window = new InflightWindow(maxMessages, maxBytes);
  }

  /**
   * For how long the member has responded without storing the entries that it lacks. See `MemberProgress.stalledMs`.
   */
  get stalledMs(): number {
    return Math.max(0, this.lastHeardMs - Math.max(this.lastGainMs, this.lastIdleMs));
  }

  probe(): void {
    // After a snapshot transfer, probe from the end of the snapshot, because the member needs no earlier entries.
    const atLeast = this.state === 'snapshot' ? Math.max(this.match, this.pendingSnapshot) : this.match;
    this.#enter('probe');
    this.next = (atLeast + 1) as LogIndex;
  }

  replicate(): void {
    this.#enter('replicate');
    this.next = (this.match + 1) as LogIndex;
  }

  snapshot(index: LogIndex): void {
    this.#enter('snapshot');
    this.pendingSnapshot = index;
  }

  /** Records an acknowledgement up to `index`. Returns false if it has no new information. */
  acknowledge(index: LogIndex): boolean {
    const isNew = index > this.match;
    if (isNew) this.match = index;
    if (this.next <= index) this.next = (index + 1) as LogIndex;
    return isNew;
  }

  /**
   * Handles a rejection of the append with previous index `refused`: goes back to probing, after the follower's `hint`.
   * Ignores stale rejections.
   */
  refuse(refused: LogIndex, hint: LogIndex): void {
    if (this.state === 'snapshot') return;
    if (this.state === 'replicate' ? refused <= this.match : refused !== this.next - 1) return;
    this.#enter('probe');
    // Jump back to the follower's hint, but never below `match`, up to which the logs are known to be equal (known bug
    // 21).
    this.next = Math.max(this.match + 1, Math.min(refused, hint + 1)) as LogIndex;
  }

  /**
   * Whether no entries may be sent now. An empty append may still be sent in state `replicate`, to ask whether any were
   * lost.
   */
  get isBlocked(): boolean {
    return this.state === 'snapshot' || (this.state === 'probe' ? this.isPaused : this.window.isFull);
  }

  #enter(state: 'probe' | 'replicate' | 'snapshot'): void {
    this.state = state;
    this.isPaused = false;
    this.pendingSnapshot = 0 as LogIndex;
    this.window.clear();
    this.sentCommit = 0 as LogIndex;
  }
}

/** A ring buffer of the unacknowledged appends to one follower, bounded by count and by bytes. */
export class InflightWindow {
  readonly #maxMessages: number;
  readonly #maxBytes: number;
  readonly #lastIndexes: number[] = [];
  readonly #sizes: number[] = [];
  #first = 0;
  #count = 0;
  #bytes = 0;
  #admitsExtra = false;

  constructor(maxMessages: number, maxBytes: number) {
    this.#maxMessages = maxMessages;
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    return (this.#count >= this.#maxMessages && !this.#admitsExtra) || this.#bytes >= this.#maxBytes;
  }

  get bytesLeft(): number {
    return this.#maxBytes - this.#bytes;
  }

  /** Lifts the limit on the count of messages, but not that on bytes, until the next acknowledgement. */
  admitExtra(): void {
    this.#admitsExtra = true;
  }

  add(lastIndex: LogIndex, bytes: number): void {
    // An extra message shares the newest slot.
    const isExtra = this.#count === this.#maxMessages;
    if (!isExtra) this.#count += 1;
    const slot = (this.#first + this.#count - 1) % this.#maxMessages;
    this.#lastIndexes[slot] = lastIndex;
    this.#sizes[slot] = isExtra ? (this.#sizes[slot] as number) + bytes : bytes;
    this.#bytes += bytes;
  }

  /** Removes the messages whose last entry is at or before `index`, because they have arrived. */
  freeUpTo(index: LogIndex): void {
    this.#admitsExtra = false;
    while (this.#count > 0 && (this.#lastIndexes[this.#first] as number) <= index) {
      this.#bytes -= this.#sizes[this.#first] as number;
      this.#first = (this.#first + 1) % this.#maxMessages;
      this.#count -= 1;
    }
  }

  clear(): void {
    this.#admitsExtra = false;
    this.#first = 0;
    this.#count = 0;
    this.#bytes = 0;
  }
}
