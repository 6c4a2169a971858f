import type { EntryRun } from '../core/entry-run.ts';
import { type LogIndex, type Term, ZERO_INDEX, ZERO_TERM } from '../core/ids.ts';
import type { RaftNode } from '../core/raft-node.ts';
import type { Clock } from './clock.ts';
import type { StateMachine } from './state-machine.ts';

/** Applies committed entries to the state machine, for a bounded time in each turn. */
export class ApplyLoop {
  readonly #clock: Clock;
  readonly #stateMachine: StateMachine;
  readonly #turnMs: number;
  readonly #queue: ApplyQueue;
  /** Called after each batch of entries is applied. Returns true if the node must stop. */
  readonly #onApplied: (run: EntryRun) => boolean;
  #index: LogIndex = ZERO_INDEX;
  #term: Term = ZERO_TERM;

  constructor(options: {
    readonly clock: Clock;
    readonly stateMachine: StateMachine;
    /**
     * `turnMs` bounds the time spent in one call of `run`. `sliceBytes` bounds the bytes applied between two checks of
     * the clock.
     */
    readonly turnMs: number;
    readonly sliceBytes: number;
    /** Called with each batch of entries after it is applied. Returns true if the node must stop. */
    readonly onApplied: (run: EntryRun) => boolean;
  }) {
    this.#clock = options.clock;
    this.#stateMachine = options.stateMachine;
    this.#turnMs = options.turnMs;
    this.#queue = new ApplyQueue(options.sliceBytes);
    this.#onApplied = options.onApplied;
  }

  /** Index of the last entry that the state machine has applied. */
  get index(): LogIndex {
    return this.#index;
  }

  get term(): Term {
    return this.#term;
  }

  get isIdle(): boolean {
    return this.#queue.isEmpty;
  }

  push(runs: readonly EntryRun[]): void {
    this.#queue.push(runs);
  }

  /** Drops the entries that wait to be applied. */
  clear(): void {
    this.#queue.clear();
  }

  /** Records that the state machine was restored from a snapshot that ends at this index and term. */
  restoredAt(index: LogIndex, term: Term): void {
    this.#index = index;
    this.#term = term;
  }

  /** Applies waiting entries for a bounded time. Returns true if it applied any. */
  run(node: RaftNode): boolean {
    if (this.#queue.isEmpty) return false;
    const startedMs = this.#clock.nowMs();
    let nowMs = startedMs;
    do {
      const run = this.#queue.take();
      if (run === undefined) break;
      this.#stateMachine.apply(run);
      this.#index = run.lastIndex;
      this.#term = run.term;
      if (this.#onApplied(run)) return true;
      nowMs = this.#clock.nowMs();
    } while (nowMs - startedMs < this.#turnMs);
    node.step({ type: 'applied', lastIndex: this.#index }, nowMs);
    return true;
  }
}

/**
 * The most entries applied between two checks of the clock. A byte limit is not enough, because a short entry can be
 * expensive, for example if it releases 1,000 locks.
 */
const PIECE_ENTRIES = 8;

/** A queue of committed entries that are not applied yet. `take` returns them in batches of bounded size. */
class ApplyQueue {
  readonly #pieceBytes: number;
  #runs: EntryRun[] = [];

  constructor(pieceBytes: number) {
    this.#pieceBytes = pieceBytes;
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  push(runs: readonly EntryRun[]): void {
    this.#runs.push(...runs);
  }

  clear(): void {
    this.#runs = [];
  }

  /** Removes and returns the next entries: at most `pieceBytes` and `PIECE_ENTRIES`, but at least one entry. */
  take(): EntryRun | undefined {
    const run = this.#runs[0];
    if (run === undefined) return undefined;
    if (run.byteLength <= this.#pieceBytes && run.count <= PIECE_ENTRIES) {
      this.#runs.shift();
      return run;
    }
    // Binary search for the last entry that fits into `pieceBytes`.
    const limit = run.start + this.#pieceBytes;
    let low = 0;
    let high = Math.min(run.count, PIECE_ENTRIES) - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((run.ends[middle] as number) <= limit) low = middle;
      else high = middle - 1;
    }
    const last = (run.firstIndex + low) as LogIndex;
    if (last === run.lastIndex) this.#runs.shift();
    else this.#runs[0] = run.slice((last + 1) as LogIndex, run.lastIndex);
    return run.slice(run.firstIndex, last);
  }
}
