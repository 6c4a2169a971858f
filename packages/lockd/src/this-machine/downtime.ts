import { withGrace } from '@lockd/client/protocol';
import type { RaftStatus } from '@lockd/raft';
import type { OpenDriver, TurnSchedule } from '@lockd/raft/node';
import type { LeaseManager } from '../leases/lease-manager.ts';
import type { Deadline, Proposal } from '../leases/lease-types.ts';
import { encodeCommand } from '../lock-table/commands/command.ts';
import { OP } from '../lock-table/commands/definitions.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import { KEYED_HANDLE } from '../lock-table/state/keyed-lock.ts';
import { STEP_MS } from '../lock-table/state/steps.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import { type Proposer, proposeEncoded } from '../support/proposer.ts';
import {
  decodeRecord,
  encodeRecord,
  isAtHome,
  isOtherHost,
  isWithin,
  type Machine,
  type Moment,
  momentAfter,
  type Reading,
  type ServingRecord,
} from './serving-record.ts';
import { type LogTime, Timeline } from './timeline.ts';

export interface DowntimeDependencies {
  readonly machine: Machine;
  readonly clock: Clock;
  readonly log: Logger;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly driver: Proposer & Pick<OpenDriver, 'lastTerm' | 'hasNewProposals' | 'makeSnapshot' | 'snapshotIndex'>;
  readonly table: LockTable;
  readonly leases: LeaseManager;
}

/**
 * Each write of the serving record (the file that states until when this node may acknowledge requests) covers this
 * much time ahead. It must be less than `STEP_MS`, or each write would make the log's elapsed-time count fall behind.
 */
const AHEAD_MS = 1000;
/**
 * Maximum number of `count-step` or `count-minute` commands in one proposal. This covers the longest lease and the
 * longest `keep`.
 */
const MAX_COUNTS = 600_000;
/**
 * If the log has more entries than this since the last snapshot after the node has caught up on its downtime, the node
 * takes a snapshot, so that later starts need not replay them.
 */
const MAX_REPLAYED = 10_000;
/** Pause after Raft has refused the expiries, as it does on a full disk. */
const RETRY_MS = 50;

const COUNT_STEP = encodeCommand([OP.countStep]);
const COUNT_MINUTE = encodeCommand([OP.countMinute]);

/** Progress in expiring the sessions, leases and waits whose deadlines passed before this node became ready. */
interface CatchUp {
  /** When the node became ready, on the monotonic clock. */
  readonly readyMs: number;
  /**
   * Whether what the expiries start counts from when they were due. False if a waiter may be alive, because its grant
   * must have its whole `minHold` and lease.
   */
  readonly isBackdated: boolean;
  /** The next batch of expiries is not proposed before this time. */
  notBeforeMs: number;
  /**
   * Whether the last batch of expiries may have started new deadlines, such as lock delays. These must be recomputed to
   * count from when the expiry was due, which may be during the downtime, instead of from now.
   */
  needsRearm: boolean;
}

/**
 * Makes deadlines advance while no node is running. Only for a permanent single-node cluster, in which all leaders
 * share the clocks of one machine.
 *
 * A node acknowledges requests only up to the time that it has written to its serving record (see serving-record.ts).
 * The next node measures the time since then, and expires what is overdue before it accepts any request. It then
 * appends the missing `count-step` and `count-minute` commands, which represent elapsed time in the log.
 */
export class Downtime {
  readonly #dependencies: DowntimeDependencies;
  /** Term of the log's last entry before this node was elected. */
  #previousTerm: number | undefined;
  /** The term that this node leads. */
  #term: number | undefined;
  /** The serving record that a leader of an earlier term wrote, if it is valid. */
  #earlier: ServingRecord | undefined;
  /** The start times of all deadlines in this term. Set once this node leads and is ready to serve. */
  #timeline: Timeline | undefined;
  #catchUp: CatchUp | undefined;
  /** Whether the file on disk may contain a serving record that is valid for this term. */
  #isRecorded = false;
  #isFailureLogged = false;
  /**
   * Index of the last entry that this class has proposed. Raft's `lastIndex` includes it only after the current turn.
   */
  #proposedIndex = 0;
  /** Whether to check if a snapshot is needed, once the log is applied up to `#proposedIndex`. */
  #maySnapshot = false;

  constructor(dependencies: DowntimeDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Whether the leader has yet to process the deadlines that passed during its downtime. Client commands must wait
   * until then.
   */
  get isCatchingUp(): boolean {
    return this.#timeline === undefined || this.#catchUp !== undefined;
  }

  /** Returns when `beginTurn` must run again to count the steps of running deadlines. Infinite if none runs. */
  dueMs(nowMs: number): number {
    if (this.isCatchingUp) return nowMs;
    return this.#needsSteps ? nowMs + AHEAD_MS / 2 : Number.POSITIVE_INFINITY;
  }

  /**
   * Extends the serving record so that it covers all requests that have arrived. Returns false if requests and ordinary
   * expiries must wait. Throws if an outdated record can be neither replaced nor deleted: the node must then stop.
   */
  beginTurn(): boolean {
    const { driver, table } = this.#dependencies;
    const status = driver.status();
    if (status.role !== 'leader') {
      this.#previousTerm = driver.lastTerm();
      this.#term = undefined;
      this.#timeline = undefined;
      return true;
    }
    if (this.#term === undefined) this.#onElected(status.term);
    if (!status.isReady) return false;
    const timeline = this.#timeline ?? this.#onReady(status.term);
    const catchUp = this.#catchUp;
    const wasCatchingUp = catchUp !== undefined;
    if (wasCatchingUp && !this.#endOverdue(timeline, catchUp, status)) return false;
    this.#catchUp = undefined;
    this.#maySnapshot ||= wasCatchingUp;
    const now = momentAfter(timeline.at, this.#read());
    const isOutdated = wasCatchingUp || !isWithin(timeline.at, now, AHEAD_MS);
    const { steps, minutes } = timeline;
    if (catchUp?.isBackdated === false && this.#proposedIndex > 0) {
      // The expiries may have granted locks. The time that their write took must not age those.
      steps.lowestStamp = steps.proposed;
      steps.extendTo(now.timeMs, false);
    }
    if (wasCatchingUp || (status.appliedIndex === status.lastIndex && !driver.hasNewProposals())) {
      this.#count(timeline, now.timeMs);
      steps.lowestStamp = steps.proposed;
      minutes.lowestStamp = minutes.proposed;
      if (isOutdated) this.#advance(timeline, now);
    } else {
      // Commands that are already proposed will start their deadlines at the log's old elapsed-time counts. If the
      // machine was suspended since, the suspended time must never be added to those counts, or these deadlines would
      // expire early.
      steps.lowestStamp = Math.max(steps.lowestStamp, table.steps ?? 0);
      minutes.lowestStamp = Math.max(minutes.lowestStamp, table.minutes);
      if (isOutdated) this.#advance(timeline, now);
      this.#count(timeline, now.timeMs);
    }
    return true;
  }

  /**
   * Saves the renewals and attaches that are about to be acknowledged in the serving record. Throws like `beginTurn`.
   */
  beforeAnswers(): void {
    const { driver, table, turns } = this.#dependencies;
    if (this.#timeline?.hasUnsavedRenewals === true) this.#save(this.#timeline);
    if (this.#maySnapshot && table.index >= this.#proposedIndex) {
      this.#maySnapshot = false;
      if (table.index - driver.snapshotIndex() > MAX_REPLAYED) driver.makeSnapshot();
    }
    if (this.isCatchingUp && this.#isRoundDue(driver.status())) turns.wake();
  }

  #isRoundDue({ isReady, appliedIndex }: RaftStatus): boolean {
    const { notBeforeMs = Number.NEGATIVE_INFINITY } = this.#catchUp ?? {};
    return isReady && appliedIndex >= this.#proposedIndex && this.#dependencies.clock.nowMs() >= notBeforeMs;
  }

  /** Runs before the first entry of the term is written. The vote is durable, so no other node can have this term. */
  #onElected(term: number): void {
    const { machine } = this.#dependencies;
    this.#term = term;
    this.#proposedIndex = 0;
    this.#isRecorded = false;
    this.#earlier = undefined;
    const record = decodeRecord(machine.readRecord() ?? '');
    const previous = this.#previousTerm;
    if (record === undefined || previous === undefined || !record.terms.includes(previous)) return;
    if (!isAtHome(record, machine) || isOtherHost(record.at, this.#read())) return;
    this.#earlier = record;
    // Make the serving record (see serving-record.ts) valid for both the previous and the new term. If this process is
    // killed before it serves, the log may end in either term.
    this.#write({ ...record, terms: [previous, term] });
  }

  #onReady(term: number): Timeline {
    const { clock, table, leases } = this.#dependencies;
    const earlier = this.#earlier;
    const reading = this.#read();
    const at = earlier === undefined ? { ...reading, timeMs: 0, carryMs: 0 } : momentAfter(earlier.at, reading);
    const readyMs = clock.nowMs();
    const timeline = new Timeline(earlier, at, readyMs, table);
    leases.becameReady(term, readyMs, table, timeline);
    this.#timeline = timeline;
    const isBackdated = !mayHaveLivingWaiter(table, timeline, readyMs);
    // A later batch would also find the deadlines that the expiries start, and count them from `readyMs`.
    if (!isBackdated) leases.armAll(readyMs);
    this.#catchUp = { readyMs, isBackdated, notBeforeMs: readyMs, needsRearm: false };
    return timeline;
  }

  /** Proposes one batch of the expiries that were due when the node became ready. Returns true once all are applied. */
  #endOverdue(timeline: Timeline, catchUp: CatchUp, status: RaftStatus): boolean {
    const { clock, turns, table, leases } = this.#dependencies;
    const { readyMs, isBackdated } = catchUp;
    if (!this.#isRoundDue(status)) return false;
    if (catchUp.needsRearm) leases.becameReady(status.term, readyMs, table, timeline);
    catchUp.needsRearm = false;
    const proposals = leases.due(readyMs);
    if (proposals.length === 0) return (leases.nextDeadlineMs() ?? Number.POSITIVE_INFINITY) > readyMs;

    // Expire waits first, so that no lock is granted to a waiter that has timed out. Do not advance the log's elapsed
    // time (`count-step`) for them, because deadlines that earlier expiries start would then begin too late. The
    // exception is a wait whose expiry may grant a lock to another waiter: that grant needs the correct time, so the
    // wait stays in deadline order.
    const endsFirst = ({ deadline }: Proposal): boolean =>
      deadline?.kind === 'wait' && !table.mayBlockOthers(deadline.session, deadline.handle);
    const first = new Set(proposals.filter(endsFirst));
    const hasWaiters = table.counters().waiting > 0;
    const { steps } = timeline;
    const proposedBefore = steps.proposed;
    const commands = [...first].map(({ command }) => encodeCommand(command));
    const hasSteps = table.steps !== undefined;
    if (hasSteps && !isBackdated) addCounts(commands, steps, COUNT_STEP, timeline.at.timeMs);
    for (const { command, deadline } of proposals.filter((proposal) => !first.has(proposal))) {
      if (hasSteps && isBackdated && deadline !== undefined && mayStartDeadline(deadline, hasWaiters)) {
        // A resulting lock delay or grant counts from this expiry, so first advance the log's time to the expiry.
        addCounts(commands, steps, COUNT_STEP, timeline.machineTimeOf(deadline.dueMs) - STEP_MS);
        catchUp.needsRearm = true;
      }
      commands.push(encodeCommand(command));
    }
    this.#save(timeline);
    if (!this.#propose(commands)) {
      steps.proposed = proposedBefore;
      catchUp.needsRearm = false;
      for (const proposal of proposals) leases.withdraw(proposal);
      catchUp.notBeforeMs = clock.nowMs() + RETRY_MS;
      // A timer may fire a millisecond early.
      clock.after(RETRY_MS + 1, () => turns.wake());
    }
    return false;
  }

  /** Proposes the `count-step` and `count-minute` commands that are due, if any deadline depends on them. */
  #count({ steps, minutes }: Timeline, nowMs: number): void {
    const { table } = this.#dependencies;
    const count = (time: LogTime, command: Uint8Array): void => {
      const proposedBefore = time.proposed;
      const commands: Uint8Array[] = [];
      addCounts(commands, time, command, nowMs);
      if (!this.#propose(commands)) time.proposed = proposedBefore;
    };
    if (steps.missingAt(nowMs) > 0 && this.#needsSteps) count(steps, COUNT_STEP);
    if (minutes.missingAt(nowMs) > 0 && table.hasCompletions) count(minutes, COUNT_MINUTE);
  }

  get #needsSteps(): boolean {
    const { table, leases } = this.#dependencies;
    return table.steps !== undefined && leases.countsDown;
  }

  #propose(commands: readonly Uint8Array[]): boolean {
    const result = proposeEncoded(this.#dependencies.driver, commands);
    if (result.type !== 'accepted') return false;
    this.#proposedIndex = result.firstIndex + commands.length - 1;
    this.#maySnapshot ||= commands.length > MAX_REPLAYED;
    return true;
  }

  #advance(timeline: Timeline, now: Moment): void {
    timeline.at = now;
    timeline.untilMs = now.timeMs + AHEAD_MS;
    timeline.steps.extendTo(timeline.untilMs, !this.#needsSteps);
    timeline.minutes.extendTo(timeline.untilMs, !this.#dependencies.table.hasCompletions);
    this.#save(timeline);
  }

  #read(): Reading {
    const { machine, clock } = this.#dependencies;
    const { bootId, uptimeResolutionMs } = machine;
    return { bootId, wallMs: clock.wallMs(), uptimeMs: machine.uptimeMs(), resolutionMs: uptimeResolutionMs };
  }

  #save(timeline: Timeline): void {
    this.#write(timeline.toRecord(this.#term as number));
  }

  #write(record: Omit<ServingRecord, 'home'>): void {
    const { machine, log } = this.#dependencies;
    try {
      machine.writeRecord(encodeRecord({ ...record, home: machine.home() }));
      this.#isRecorded = true;
      this.#isFailureLogged = false;
    } catch (error) {
      if (!this.#isFailureLogged)
        log.warn('cannot write the serving record: if this node stops now, deadlines pause until the next one starts', {
          reason: (error as Error).message,
        });
      this.#isFailureLogged = true;
      this.#remove();
    }
  }

  #remove(): void {
    try {
      this.#dependencies.machine.removeRecord();
      this.#isRecorded = false;
    } catch (error) {
      if (!this.#isRecorded) return;
      throw new Error(
        `the serving record can be neither updated nor deleted (${(error as Error).message}): make the data directory writable`,
        { cause: error },
      );
    }
  }
}

/** Appends one `command` to `commands` for each step or minute that is due at `timeMs`, and updates `time.proposed`. */
function addCounts(commands: Uint8Array[], time: LogTime, command: Uint8Array, timeMs: number): void {
  const count = Math.min(time.missingAt(timeMs), MAX_COUNTS);
  for (let added = 0; added < count; added++) commands.push(command);
  time.proposed += count;
}

/** Whether a waiter has outlasted the downtime: its session has, or the wait of a keyed acquire, which has none. */
function mayHaveLivingWaiter(table: LockTable, timeline: Timeline, readyMs: number): boolean {
  if (table.counters().waiting === 0) return false;
  let lastsUntilMs = Number.NEGATIVE_INFINITY;
  const visits = table.deadlines((kind, session, handle, _key, _restMs, generation, lengthMs, since) => {
    if (kind !== 'wait' && kind !== 'steal') return;
    lastsUntilMs =
      handle === KEYED_HANDLE
        ? timeline.startMs(kind, session, handle, generation, lengthMs, since) + lengthMs
        : timeline.lastHeardMs(session) + withGrace(table.ttlOf(session) as number);
  });
  for (const _ of visits) if (lastsUntilMs > readyMs) break;
  return lastsUntilMs > readyMs;
}

/** Whether the expiry can start a lock delay, or grant a lock to a waiter. */
function mayStartDeadline(deadline: Deadline, hasWaiters: boolean): boolean {
  if (deadline.kind === 'session') return true;
  if (deadline.kind === 'once') return false;
  const endsHold = (deadline.kind === 'lease' || deadline.kind === 'max-hold') && deadline.handle !== KEYED_HANDLE;
  return endsHold || hasWaiters;
}
