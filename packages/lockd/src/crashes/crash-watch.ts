import { withGrace } from '@lockd/client/protocol';
import { HOLD_METADATA } from '@lockd/client/schedule-format';
import type { TurnSchedule } from '@lockd/raft/node';
import type { LeaseManager } from '../leases/lease-manager.ts';
import { encodeCommand } from '../lock-table/commands/command.ts';
import { type Command, defaultOptions, OP, OPTION, shortestOptions } from '../lock-table/commands/definitions.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import { CRASHED_KEY, valueIn } from '../lock-table/state/identity.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import type { Session } from '../lock-table/state/session.ts';
import type { Clock } from '../support/clock.ts';
import { EarliestTimer } from '../support/earliest-timer.ts';
import { type Proposer, proposeEncoded } from '../support/proposer.ts';
import type { CrashAnswer, CrashReport } from './crash-report.ts';

export interface CrashWatchDependencies {
  readonly clock: Clock;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly driver: Proposer;
  readonly table: LockTable;
  readonly leases: Pick<LeaseManager, 'expiryOf'>;
  /** Whether the session has a connection to this node. */
  readonly isConnected: (session: number) => boolean;
}

const FIRST_PAUSE_MS = 5;
const MAX_PAUSE_MS = 500;

/** When a step is repeated, and the pause before that. */
export interface Retry {
  dueMs: number;
  pauseMs: number;
}

/** Doubles the pause, and returns the new due time. */
export function backOff(retry: Retry, nowMs: number): number {
  retry.pauseMs = Math.min(2 * retry.pauseMs || FIRST_PAUSE_MS, MAX_PAUSE_MS);
  retry.dueMs = nowMs + retry.pauseMs;
  return retry.dueMs;
}

/** The progress in expiring the session of an ended process. */
interface Expiry extends Retry {
  /** Set once they are proposed. */
  delays?: readonly TickDelay[];
}

interface TickDelay {
  readonly tick: LockRequest;
  readonly delayMs: number;
}

/**
 * Implements `onCrash: 'release'` on the leader: expires a session as soon as its process is proved to have ended. Any
 * doubt or failure leaves the session to its TTL. Every proof arrives through `onReport`: from the `CrashProber` of a
 * single node, or from the `CrashWitness` of an instance.
 */
export class CrashWatch {
  readonly #dependencies: CrashWatchDependencies;
  readonly #expiries = new Map<Session, Expiry>();
  readonly #timer: EarliestTimer;
  /** Each attempt to delay a tick renews its session, so a repeated report must not cause another. */
  #reported = new WeakSet<Session>();
  #term: number | undefined;
  /** No step is proposed until the table has applied this entry. */
  #awaitedIndex = 0;

  constructor(dependencies: CrashWatchDependencies) {
    this.#dependencies = dependencies;
    this.#timer = new EarliestTimer(dependencies.clock, () => dependencies.turns.wake());
  }

  /** Expires the sessions of the ended lives. Returns undefined unless this node leads. */
  onReport(report: CrashReport): CrashAnswer | undefined {
    const { driver, clock, table, isConnected } = this.#dependencies;
    const { isReady, term, lastIndex } = driver.status();
    if (!isReady) return undefined;
    const nowMs = clock.nowMs();
    this.#enter(term);
    const ended = new Set(report.term === term ? report.ended : []);
    const [lives, connected]: [string[], string[]] = [[], []];
    for (const life of new Set(report.suspected)) {
      const sessions = table.sessionsWith(life);
      if (sessions.length > 0) lives.push(life);
      // A clone of a running VM has the same lives. Its reports must not end the sessions of the original.
      if (sessions.some(({ id }) => isConnected(id))) connected.push(life);
      else if (ended.has(life))
        for (const session of sessions.filter((each) => !this.#reported.has(each))) {
          this.#reported.add(session);
          this.#expiries.set(session, { dueMs: nowMs, pauseMs: 0 });
          this.#timer.set(nowMs);
          // The process may have started a tick whose grant this node has not applied yet.
          this.#awaitedIndex = lastIndex;
        }
    }
    return { lives, connected, term };
  }

  /** Call it before the clients' commands are proposed, and only after `Downtime` has caught up. */
  beginTurn(): void {
    if (this.#expiries.size === 0) return;
    const { driver, clock, table } = this.#dependencies;
    const { isReady, term } = driver.status();
    this.#enter(term);
    if (!isReady) return;
    const nowMs = clock.nowMs();
    const isApplied = table.index >= this.#awaitedIndex;
    for (const [session, expiry] of this.#expiries) {
      if (session.isDead) this.#expiries.delete(session);
      else if (nowMs < expiry.dueMs) this.#timer.set(expiry.dueMs);
      else {
        if (isApplied) this.#expire(session, expiry, term, nowMs);
        this.#timer.set(backOff(expiry, clock.nowMs()));
      }
    }
  }

  stop(): void {
    this.#timer.stop();
  }

  /** A proof counts only in the term of its report. */
  #enter(term: number): void {
    if (term === this.#term) return;
    this.#term = term;
    this.#awaitedIndex = 0;
    this.#expiries.clear();
    this.#reported = new WeakSet();
  }

  /** Proposes the next step: the delay of the session's ticks if it has any, and then its expiry. */
  #expire(session: Session, expiry: Expiry, term: number, nowMs: number): void {
    const { leases } = this.#dependencies;
    const ticks = [...session.requests.values()].filter(holdsSchedule);
    if (expiry.delays === undefined && ticks.length > 0) {
      const restMs = (leases.expiryOf(session.id) ?? nowMs + withGrace(session.ttlMs)) - nowMs;
      const delays = ticks.map((tick) => ({ tick, delayMs: Math.max(1, Math.ceil(restMs)) + lockDelayOf(tick) }));
      if (this.#propose(delayCommands(session, delays))) expiry.delays = delays;
    } else if (expiry.delays?.some(({ tick, delayMs }) => ticks.includes(tick) && lockDelayOf(tick) < delayMs)) {
      // The table has refused a delay, at one of its limits.
      this.#expiries.delete(session);
    } else this.#propose(expiryCommands(session, term));
  }

  #propose(commands: readonly Command[]): boolean {
    const result = proposeEncoded(this.#dependencies.driver, commands.map(encodeCommand));
    if (result.type === 'accepted') this.#awaitedIndex = result.firstIndex + commands.length - 1;
    return result.type === 'accepted';
  }
}

function lockDelayOf({ extra }: LockRequest): number {
  return extra?.lockDelayMs ?? 0;
}

/** Includes holds such as that of `runNow()`, because an interrupted tick may be waiting behind them. */
function holdsSchedule({ isGranted, extra }: LockRequest): boolean {
  return isGranted && valueIn(extra?.metadata ?? [], HOLD_METADATA.purpose) !== undefined;
}

/** The expiry is the same command as after a timeout, so the identity records the cause. */
function expiryCommands({ id, epoch, identity, attachment }: Session, term: number): Command[] {
  const expiry: Command = [OP.endSession, id, term, attachment];
  if (valueIn(identity, CRASHED_KEY) !== undefined) return [expiry];
  return [[OP.identify, id, epoch, [...identity, CRASHED_KEY, '1']], expiry];
}

/**
 * Keeps the locks of ticks reserved until the session would have expired. A tick can fail at its second crash, and a
 * deploy that kills one worker after another would otherwise cause both.
 *
 * The node re-enters each lock with a `lockDelay`, on behalf of the dead client. A delay that the client set in advance
 * would also follow every timeout, and so double the wait for a frozen holder.
 */
function delayCommands({ id, epoch, highestSeq }: Session, delays: readonly TickDelay[]): Command[] {
  const reentries = delays.map(({ tick: { name, handle }, delayMs }, position): Command => {
    const options = defaultOptions();
    options[OPTION.reenter] = [handle];
    options[OPTION.lockDelayMs] = delayMs;
    const acked = highestSeq + position;
    return [OP.acquire, id, epoch, acked + 1, acked, name, 0, 0, shortestOptions(options)];
  });
  // An operation marks its session as connected.
  return [...reentries, [OP.detach, id, epoch]];
}
