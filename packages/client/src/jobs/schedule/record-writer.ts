import type { HeldLock } from '../../api/held-lock.ts';
import { checkName } from '../../api/options/checks.ts';
import { LockdError } from '../../errors/errors.ts';
import { LIMITS } from '../../protocol/index.ts';
import type { NotedBatch } from '../../schedule-format/schedule-batch.ts';
import { type ExistsNote, noteKey, RETIRED_KEEP_MS } from '../../schedule-format/schedule-notes.ts';
import { listedForMs, MINUTE_MS } from './plan.ts';
import { type Schedule, warnOfSchedule } from './run.ts';

/** The `exists` note at the start of a hold. */
interface Found {
  /** Undefined if the schedule is not listed. */
  readonly note: ExistsNote | undefined;
  readonly key: string | undefined;
  /** The keys of all notes that a new one replaces. */
  readonly replaceable: readonly string[];
}

/** Sends the records of one hold of a schedule's lock, and retires the notes that they replace. */
export class RecordWriter {
  readonly #schedule: Schedule;
  readonly #lock: HeldLock;
  readonly #ended = new AbortController();
  #exists: ExistsNote | undefined;
  #existsKey: string | undefined;
  /** Other notes that the cluster may have, and that the next `exists` note replaces. */
  readonly #replaceable: Set<string>;
  #countsWrite: AbortController | undefined;
  #hasRefusedNote = false;

  constructor(schedule: Schedule, lock: HeldLock, { note, key, replaceable }: Found) {
    this.#schedule = schedule;
    this.#lock = lock;
    this.#exists = note;
    this.#existsKey = key;
    this.#replaceable = new Set(replaceable);
  }

  /** The key of the `exists` note, as far as this instance knows. */
  get existsKey(): string | undefined {
    return this.#existsKey;
  }

  /** Whether the last write of counts is pending, or was refused. */
  get hasUnconfirmedCounts(): boolean {
    return this.#countsWrite !== undefined;
  }

  /** A note that the node has refused is no longer resent. */
  end(): void {
    this.#ended.abort(null);
    this.#cancelCounts();
  }

  async write(key: string, keepMs: number, signal?: AbortSignal): Promise<void> {
    const fields = [this.#lock.handle, checkName(key), Math.min(keepMs, LIMITS.maxKeepMs)] as const;
    await this.#schedule.core.calls.call('complete', fields, { signal });
  }

  /** Nothing waits for a note, so that a refused one delays no tick. The release is sent after it. */
  writeNote(key: string, keepMs: number): void {
    if (this.#lock.held) this.write(key, keepMs, this.#ended.signal).catch((error: unknown) => this.#onRefusal(error));
  }

  replaceNotes(earlier: readonly string[], key: string, keepMs: number): void {
    for (const old of new Set(earlier)) if (old !== key) this.writeNote(old, RETIRED_KEEP_MS);
    this.writeNote(key, keepMs);
  }

  writeExists(note: ExistsNote): void {
    if (!this.#lock.held) return;
    this.#cancelCounts();
    const key = noteKey(note);
    this.replaceNotes([this.#existsKey ?? key, ...this.#replaceable], key, this.#keepMsOf(note));
    this.#exists = note;
    this.#existsKey = key;
  }

  /**
   * Changes only the counts of the `exists` note, and so no decision. The old note is retired when the new one is
   * confirmed, so that a refusal loses nothing else. If the hold ends first, the next write retires it. Never rejects.
   */
  async writeCounts(each: NotedBatch): Promise<void> {
    const [note, oldKey] = [this.#exists, this.#existsKey];
    if (note === undefined || oldKey === undefined || !this.#lock.held) return;
    const key = noteKey({ ...note, each });
    if (key === oldKey && !this.hasUnconfirmedCounts) return;
    this.#cancelCounts();
    this.#countsWrite = new AbortController();
    const { signal } = this.#countsWrite;
    const retireOthers = (): Promise<unknown>[] =>
      [...this.#replaceable]
        .filter((other) => other !== key && other !== this.#existsKey)
        .map((other) => this.write(other, RETIRED_KEEP_MS, signal).then(() => this.#replaceable.delete(other)));
    this.#replaceable.add(key).add(oldKey);
    try {
      await Promise.all([...retireOthers(), this.write(key, this.#keepMsOf(note), signal)]);
      if (signal.aborted || !this.#lock.held) return;
      this.#existsKey = key;
      await Promise.all(retireOthers());
      if (!signal.aborted) this.#countsWrite = undefined;
    } catch (error) {
      // A write that a later one has replaced is no loss.
      if (!signal.aborted || this.#ended.signal.aborted) this.#onRefusal(error);
    }
  }

  #cancelCounts(): void {
    this.#countsWrite?.abort(null);
    this.#countsWrite = undefined;
  }

  /** With the margin, an instance whose clock is slow does not find the note too short. */
  #keepMsOf({ next }: ExistsNote): number {
    return listedForMs(next, this.#schedule.core.timers.now().wallMs) + MINUTE_MS;
  }

  #onRefusal(error: unknown): void {
    const isRefused = error instanceof LockdError ? error.code === 'LOCKD_LIMIT' : !this.#schedule.core.isClosing;
    // The notes of one hold are one event.
    if (!isRefused || this.#hasRefusedNote) return;
    this.#hasRefusedNote = true;
    warnOfSchedule(
      this.#schedule,
      'LOCKD_SCHEDULE_UNRECORDED',
      'may be missing or out of date in lockd schedules, because the cluster is full or did not confirm a record. The next tick tries again: check lockd status',
    );
  }
}
