import { deepStrictEqual } from 'node:assert';
import type { ErrorDetail, GrantDetail, NameInfo } from '@lockd/client/protocol';
import type { SnapshotReader } from '@lockd/raft/node';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, OP, type Options } from '../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import type { TableLimits } from '../../src/lock-table/state/limits.ts';
import { type Call, recordingSink } from './recording-sink.ts';

/** Builds the options tuple of an acquire from named fields. */
export function options(given: {
  mode?: 'exclusive' | 'shared';
  permits?: number;
  maxHoldMs?: number;
  minHoldMs?: number;
  lockDelayMs?: number;
  reenter?: number[];
  holding?: number[];
  steal?: boolean;
  onceKey?: string;
  metadata?: string[];
  confirms?: boolean;
  count?: number;
  latch?: number;
  stealAfterMs?: number;
}): Options {
  const first = [
    given.latch !== undefined ? 3 : given.permits !== undefined ? 2 : given.mode === 'shared' ? 1 : 0,
    given.latch ?? given.permits ?? 0,
    given.maxHoldMs ?? 0,
    given.minHoldMs ?? 0,
    given.lockDelayMs ?? 0,
    given.metadata ?? [],
    given.reenter ?? [],
    given.holding ?? [],
    given.steal === true ? 1 : 0,
    given.onceKey ?? '',
  ] as const;
  const isLater =
    given.confirms === true ||
    given.count !== undefined ||
    given.latch !== undefined ||
    given.stealAfterMs !== undefined;
  return isLater ? [...first, given.confirms === true ? 1 : 0, given.count ?? 1, given.stealAfterMs ?? 0] : first;
}

/** All cluster levels. */
export const LEVELS = Array.from({ length: LATEST_LEVEL }, (_, position) => position + 1);

/** An empty table of a cluster at that level. */
export function tableAt(level: number, limits?: TableLimits): LockTable {
  const table = new LockTable(limits);
  table.raiseLevel(level, 0, 0);
  return table;
}

export interface Outcome {
  readonly granted?: number;
  readonly detail?: GrantDetail | null;
  readonly waiting?: number;
  readonly refused?: string;
  readonly refusal?: ErrorDetail | null;
  readonly ended?: string;
  readonly ok?: unknown;
}

/** The chunks of a snapshot, read one by one. */
export function* chunksOf(snapshot: SnapshotReader): Generator<Uint8Array, void, void> {
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) yield chunk;
}

/** A table restored from the chunks of a snapshot. */
export function restored(chunks: Iterable<Uint8Array>, limits?: TableLimits): LockTable {
  const table = new LockTable(limits);
  const writer = table.beginRestore();
  for (const chunk of chunks) writer.write(chunk);
  while (!writer.settle());
  writer.finish();
  return table;
}

/**
 * A lock table with helpers that apply one command per call. For each entry, it also checks that a snapshot started
 * before the entry does not include the entry's changes: see the `touch` methods of `TableState`.
 */
export class TableFixture {
  readonly table: LockTable;
  readonly sink = recordingSink();
  index = 0;
  term = 1;
  /** Only this many entries get the snapshot check, because it is slow. */
  checkedCount = 100;
  /** The events that the lock table reported for the last log entry. */
  calls: Call[] = [];

  constructor(limits?: TableLimits, level = LATEST_LEVEL) {
    this.table = tableAt(level, limits);
  }

  apply(command: Command): Call[] {
    const isChecked = this.index < this.checkedCount;
    const before = isChecked ? this.table.describe() : undefined;
    const snapshot = isChecked ? this.table.beginSnapshot(1) : undefined;
    this.table.applyEntry(encodeCommand(command), ++this.index, this.term, this.sink);
    this.calls = this.sink.take();
    if (snapshot !== undefined) deepStrictEqual(restored(chunksOf(snapshot)).describe(), before);
    return this.calls;
  }

  open(nonce: string, flags = 0, openedAfter = this.index): Client {
    const calls = this.apply([OP.open, nonce, 15_000, openedAfter, flags, []]);
    const opened = calls.find(([name]) => name === 'sessionOpened');
    if (opened === undefined) throw new Error(JSON.stringify(calls));
    return new Client(this, opened[1] as number, nonce);
  }

  /** Runs the lock table's incremental listing to its end, and returns the result. */
  list(prefix: string, limit: number, after?: string): NameInfo[] {
    const steps = this.table.list(prefix, limit, after);
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
    }
  }

  /** Applies `continueWork` until no deferred work remains. Returns the number of entries. */
  finishWork(): number {
    let entries = 0;
    while (this.table.hasWorkLeft) {
      this.apply([OP.continueWork]);
      entries++;
    }
    return entries;
  }

  /** Returns the outcome that the last entry reported for a request or an operation. */
  outcomeOf(session: number, number: number): Outcome {
    let outcome: Outcome = {};
    for (const [name, who, which, first, , fifth] of this.calls) {
      if (who !== session || which !== number) continue;
      if (name === 'granted')
        outcome = {
          granted: first as number,
          detail: this.calls.find((c) => c[0] === name && c[1] === who && c[2] === which)?.[4] as GrantDetail | null,
        };
      if (name === 'waiting') outcome = { waiting: first as number };
      if (name === 'refused') outcome = { refused: first as string, refusal: fifth as ErrorDetail | null };
      if (name === 'ended') outcome = { ended: first as string };
      if (name === 'answered') outcome = { ok: first };
    }
    return outcome;
  }

  holders(name: string): string[] {
    return (this.table.inspect(name)?.holders ?? []).map((holder) => `${holder.session}/${holder.handle}`);
  }

  waiters(name: string): string[] {
    return (this.table.inspect(name)?.waiters ?? []).map((waiter) => `${waiter.session}/${waiter.handle}`);
  }

  count(method: string): number {
    return this.calls.filter(([name]) => name === method).length;
  }
}

/**
 * A test client for one session, which assigns sequence numbers to its operations. It acknowledges responses only when
 * the test sets `acked`.
 */
export class Client {
  readonly fixture: TableFixture;
  readonly id: number;
  readonly nonce: string;
  seq = 0;
  acked = 0;
  epoch = 1;

  constructor(fixture: TableFixture, id: number, nonce: string) {
    this.fixture = fixture;
    this.id = id;
    this.nonce = nonce;
  }

  /** Applies an operation, and returns the outcome for `seq`. */
  #send(command: Command, seq: number): Outcome & { readonly handle: number } {
    this.fixture.apply(command);
    return { ...this.fixture.outcomeOf(this.id, seq), handle: seq };
  }

  acquire(name: string, waitMs = 1000, given?: Parameters<typeof options>[0], leaseMs = 0, seq: number = ++this.seq) {
    const head = [OP.acquire, this.id, this.epoch, seq, this.acked, name, waitMs] as const;
    return this.#send(given === undefined && leaseMs === 0 ? head : [...head, leaseMs, options(given ?? {})], seq);
  }

  acquireAll(names: string[], waitMs = 1000, given: Parameters<typeof options>[0] = {}, seq: number = ++this.seq) {
    return this.#send([OP.acquireAll, this.id, this.epoch, seq, this.acked, names, waitMs, 0, options(given)], seq);
  }

  on(op: 3 | 4 | 6 | 7 | 11, handle: number, seq: number = ++this.seq) {
    return this.#send([op, this.id, this.epoch, seq, this.acked, handle] as Command, seq);
  }

  release(handle: number, seq?: number) {
    return this.on(OP.release, handle, seq ?? ++this.seq);
  }

  cancel(handle: number, seq?: number) {
    return this.on(OP.cancel, handle, seq ?? ++this.seq);
  }

  confirm(handle: number) {
    return this.on(OP.confirm, handle);
  }

  countDown(name: string, key: string, seq: number = ++this.seq) {
    return this.#send([OP.countDown, this.id, this.epoch, seq, this.acked, name, key, 60_000], seq);
  }

  unreserve(name: string, seq: number = ++this.seq) {
    return this.#send([OP.unreserve, this.id, this.epoch, seq, this.acked, name], seq);
  }

  downgrade(handle: number) {
    return this.on(OP.downgrade, handle);
  }

  upgrade(handle: number) {
    return this.on(OP.upgrade, handle);
  }

  extend(handle: number, leaseMs: number, seq: number = ++this.seq) {
    return this.#send([OP.extend, this.id, this.epoch, seq, this.acked, handle, leaseMs], seq);
  }

  setLimit(name: string, limit: number, seq: number = ++this.seq) {
    return this.#send([OP.setLimit, this.id, this.epoch, seq, this.acked, name, limit], seq);
  }

  complete(handle: number, onceKey: string, seq: number = ++this.seq) {
    return this.#send([OP.complete, this.id, this.epoch, seq, this.acked, handle, onceKey, 60_000], seq);
  }

  close(seq: number = ++this.seq) {
    return this.#send([OP.close, this.id, this.epoch, seq, this.acked], seq);
  }

  detach(epoch = this.epoch): void {
    this.fixture.apply([OP.detach, this.id, epoch]);
  }

  attach(epoch = this.epoch + 1): boolean {
    const calls = this.fixture.apply([OP.attach, this.id, this.nonce, epoch]);
    const isAttached = calls.some(([name]) => name === 'sessionAttached');
    if (isAttached) this.epoch = epoch;
    return isAttached;
  }

  expire(term = this.fixture.term, attachment = this.fixture.table.attachmentOf(this.id) ?? 0): void {
    this.fixture.apply([OP.endSession, this.id, term, attachment]);
  }

  state(handle: number) {
    return this.fixture.table.askRequest(this.id, handle);
  }
}
