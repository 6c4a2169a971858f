import type { EntryRun } from './entry-run.ts';
import type { LogIndex, Term } from './ids.ts';
import { invariant } from './invariant.ts';
import type { RaftLog } from './log.ts';
import type { Message, SnapshotMetadata } from './message.ts';
import type { HardState, PersistDuty } from './ready.ts';

interface HeldMessage {
  readonly write: number;
  readonly message: Message;
}

const NO_RUNS: readonly EntryRun[] = [];
/**
 * Beyond this many held messages, only the highest acknowledgement of a write and term is kept. A leader sends empty
 * appends even if its window is full, so their acknowledgements would pile up for as long as a write stalls.
 */
const MERGE_AFTER_HELD = 64;

/**
 * Serializes the node's writes to stable storage. At most one write is in flight, and changes made meanwhile go into
 * the next one. Installing a snapshot counts as a write, so the two never overtake each other.
 *
 * Votes, acknowledgements and vote requests are promises about stable state (§5, figure 2: "updated on stable storage
 * before responding"). They are held here until the write that makes them true is durable.
 */
export class WriteLane {
  #lastWrite = 0;
  #durableWrite = 0;
  #overdueWrite = 0;
  #isInFlight = false;
  #durableHardState: HardState;
  /** Hard state in the write in flight, if it has one. */
  #writingHardState: HardState | undefined;
  #isHardStateDirty = false;
  #install: SnapshotMetadata | undefined;
  #isInstallOut = false;
  /** Messages that wait for a write to become durable, in the order of those writes. */
  #held: HeldMessage[] = [];

  /** `hardState` is the hard state that was recovered from disk. */
  constructor(hardState: HardState) {
    this.#durableHardState = hardState;
  }

  /** Sequence number of the last completed log write or snapshot installation. */
  get durableWrite(): number {
    return this.#durableWrite;
  }

  /** The hard state that is certainly on disk. */
  get durableHardState(): HardState {
    return this.#durableHardState;
  }

  get isInstalling(): boolean {
    return this.#install !== undefined;
  }

  /** Whether the write in flight was marked as overdue. */
  get isOverdue(): boolean {
    return this.#overdueWrite > this.#durableWrite;
  }

  markOverdue(write: number): void {
    if (write === this.#lastWrite) this.#overdueWrite = write;
  }

  hardStateChanged(): void {
    this.#isHardStateDirty = true;
  }

  /** Installs a snapshot as soon as the write in flight is done. */
  install(metadata: SnapshotMetadata): void {
    invariant(this.#install === undefined, 'a snapshot is being installed');
    // Writes are numbered, and each held message waits for one number. The installation takes the next number, but does
    // not store the term or vote. So if those are unwritten, make the messages wait for the write after it.
    if (this.#isHardStateDirty) {
      this.#held = this.#held.map(({ write, message }) => ({
        write: write > this.#lastWrite ? write + 1 : write,
        message,
      }));
    }
    this.#install = metadata;
  }

  /**
   * Returns the number of the write that will make all current state durable. A pending snapshot installation takes the
   * next number, and unwritten hard state and entries follow it in a single write.
   */
  coveringWrite(log: RaftLog): number {
    const isInstallDue = this.#install !== undefined && !this.#isInstallOut;
    const isDirty = this.#isHardStateDirty || log.hasUnwritten;
    return this.#lastWrite + (isInstallDue ? 1 : 0) + (isDirty ? 1 : 0);
  }

  isDurable(write: number): boolean {
    return write <= this.#durableWrite;
  }

  hold(write: number, message: Message): void {
    const last = this.#held.length >= MERGE_AFTER_HELD ? this.#held.at(-1) : undefined;
    const previous = last?.write === write && last.message.term === message.term ? last.message : undefined;
    // Refusals are never held.
    if (previous?.type === 'append-response' && message.type === 'append-response') {
      if (message.matchIndex <= previous.matchIndex) return;
      this.#held.pop();
    }
    this.#held.push({ write, message });
  }

  /** Whether a log write or snapshot installation is waiting to start, and none is in flight. */
  isDue(log: RaftLog): boolean {
    return !this.#isInFlight && (this.#install !== undefined || this.#isHardStateDirty || log.hasUnwritten);
  }

  /** Returns the next write if one is due and none is in flight. */
  takeWrite(log: RaftLog, source: { hardState(): HardState }): PersistDuty | undefined {
    if (!this.isDue(log) || this.#install !== undefined) return undefined;
    const duty: PersistDuty = {
      write: this.#begin(),
      hardState: this.#isHardStateDirty ? source.hardState() : undefined,
      runs: log.hasUnwritten ? log.runsBetween(log.unwrittenFrom, log.lastIndex) : NO_RUNS,
      term: log.lastTerm,
      lastIndex: log.lastIndex,
    };
    this.#isHardStateDirty = false;
    this.#writingHardState = duty.hardState;
    log.markWritten();
    return duty;
  }

  /** Returns the snapshot to install, if no write is in flight. It goes before any write that is due. */
  takeInstall(): SnapshotMetadata | undefined {
    if (this.#isInFlight || this.#install === undefined) return undefined;
    this.#begin();
    this.#isInstallOut = true;
    return this.#install;
  }

  /** Records that a write is durable. Returns false if no write with this number is in flight. */
  written(write: number): boolean {
    if (!this.#isInFlight || this.#isInstallOut || write !== this.#lastWrite) return false;
    this.#finish();
    return true;
  }

  /**
   * Records that the snapshot is installed, and returns it. Returns undefined if no installation at this index is in
   * flight.
   */
  installed(index: LogIndex): SnapshotMetadata | undefined {
    const metadata = this.#install;
    if (!this.#isInstallOut || metadata === undefined || metadata.index !== index) return undefined;
    this.#isInstallOut = false;
    this.#install = undefined;
    this.#finish();
    return metadata;
  }

  /**
   * Sends the held messages whose write is now durable. Drops those of an older term: the new leader may have replaced
   * the entries that they acknowledge before those became durable (known bug 22).
   */
  release(term: Term, send: (message: Message) => void): void {
    let released = 0;
    while (released < this.#held.length) {
      const { write, message } = this.#held[released] as HeldMessage;
      if (write > this.#durableWrite) break;
      if (message.term === term) send(message);
      released += 1;
    }
    if (released > 0) this.#held.splice(0, released);
  }

  #begin(): number {
    this.#isInFlight = true;
    this.#lastWrite += 1;
    return this.#lastWrite;
  }

  #finish(): void {
    this.#isInFlight = false;
    this.#durableWrite = this.#lastWrite;
    if (this.#writingHardState !== undefined) this.#durableHardState = this.#writingHardState;
    this.#writingHardState = undefined;
  }
}
