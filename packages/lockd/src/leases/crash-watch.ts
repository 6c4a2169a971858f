import { HOLD_METADATA, withGrace } from '@lockd/client/protocol';
import type { TurnSchedule } from '@lockd/raft/node';
import { encodeCommand } from '../lock-table/commands/command.ts';
import { type Command, defaultOptions, OP, OPTION, shortestOptions } from '../lock-table/commands/definitions.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import { CRASHED_KEY, LIFE_KEY, valueIn } from '../lock-table/state/identity.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import type { Session } from '../lock-table/state/session.ts';
import type { Clock } from '../support/clock.ts';
import { EarliestTimer } from '../support/earliest-timer.ts';
import { type Proposer, proposeEncoded } from '../support/proposer.ts';
import type { LeaseManager } from './lease-manager.ts';

/** A *life* is the text by which a client with `onCrash: 'release'` lets the node check for its process. */
export interface CrashProbe {
  /** Resolves to true only on proof that the process has ended. Never rejects. */
  hasEnded(life: string): Promise<boolean>;
  /** Removes what ended processes have left behind, except for the lives of current sessions. Never rejects. */
  sweep(currentLives: () => readonly string[]): Promise<void>;
}

/** What an instance has found in its data directory. `ended` is proved, but only to the leader of `term`. */
export interface CrashReport {
  readonly suspected: readonly string[];
  readonly ended: readonly string[];
  readonly term: number;
}

/** The suspected lives that have a session, and those of them with a session that is connected to the leader. */
export interface CrashAnswer {
  readonly lives: readonly string[];
  readonly connected: readonly string[];
  readonly term: number;
}

export interface CrashWatchDependencies {
  /** Undefined on several machines, where the instances probe, and call `onReport`. */
  readonly probe: CrashProbe | undefined;
  readonly clock: Clock;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly driver: Proposer;
  readonly table: LockTable;
  readonly leases: Pick<LeaseManager, 'expiryOf'>;
  /** Whether the session has a connection to this node. */
  readonly isConnected: (session: number) => boolean;
}

/** The kernel may close a killed process's connection just before its life socket. */
const FIRST_PAUSE_MS = 5;
const MAX_PAUSE_MS = 500;
const MAX_START_DELAY_MS = 250;
/** A session can end just before its process, so each sweep is repeated after this time. */
const SECOND_SWEEP_MS = 1000;

/** A session with a life, whose client has no connection to this node. */
interface Suspect {
  readonly life: string;
  readonly attachment: number;
  /** Infinite while a probe runs. */
  dueMs: number;
  pauseMs: number;
  verdict: 'none' | 'unproved' | 'ended';
  /** Set once they are proposed. */
  delays?: readonly TickDelay[];
}

interface TickDelay {
  readonly tick: LockRequest;
  readonly delayMs: number;
}

/**
 * Implements `onCrash: 'release'` on the leader: expires a session as soon as its process is proved to have ended. Any
 * doubt or failure leaves the session to its TTL.
 */
export class CrashWatch {
  readonly #dependencies: CrashWatchDependencies;
  readonly #suspects = new Map<Session, Suspect>();
  readonly #timer: EarliestTimer;
  /** Each attempt to delay a tick renews its session, so a repeated report must not cause another. */
  #reported = new WeakSet<Session>();
  #term: number | undefined;
  #delayUntilMs: number | undefined;
  /** No step is proposed until the table has applied this entry. */
  #awaitedIndex = 0;
  #sweepsMs: number[] = [];
  #isSweeping = false;

  constructor(dependencies: CrashWatchDependencies) {
    this.#dependencies = dependencies;
    this.#timer = new EarliestTimer(dependencies.clock, () => dependencies.turns.wake());
  }

  /** Whether commands must wait for a new host's first probes, so that a script's first `tryAcquire` succeeds. */
  get isDelaying(): boolean {
    return this.#delayUntilMs !== undefined;
  }

  sessionDetached(id: number): void {
    const session = this.#dependencies.table.sessionOf(id);
    if (session !== undefined && this.#dependencies.probe !== undefined) this.#suspect(session);
  }

  /** Expires the sessions of the ended lives. Returns undefined unless this node leads. */
  onReport(report: CrashReport): CrashAnswer | undefined {
    const { driver, clock, table, isConnected } = this.#dependencies;
    const { isReady, term, lastIndex } = driver.status();
    if (!isReady) return undefined;
    const nowMs = clock.nowMs();
    if (term !== this.#term) this.#takeOver(term, nowMs);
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
          this.#suspect(session, nowMs, 'ended');
          // The process may have started a tick whose grant this node has not applied yet.
          this.#awaitedIndex = lastIndex;
        }
    }
    return { lives, connected, term };
  }

  sessionEnded(id: number): void {
    const session = this.#dependencies.table.sessionOf(id);
    if (session === undefined || lifeOf(session) === undefined || this.#dependencies.probe === undefined) return;
    const nowMs = this.#dependencies.clock.nowMs();
    this.#sweepsMs = [nowMs, nowMs + SECOND_SWEEP_MS];
    this.#timer.set(nowMs);
  }

  /** Call it before the clients' commands are proposed, and only after `Downtime` has caught up. */
  beginTurn(): void {
    const { driver, clock, probe } = this.#dependencies;
    if (probe === undefined && this.#suspects.size === 0) return;
    const { isReady, term } = driver.status();
    if (!isReady && term !== this.#term) this.#forget();
    if (!isReady || (term === this.#term && this.#suspects.size === 0 && this.#sweepsMs.length === 0)) return;
    const nowMs = clock.nowMs();
    if (term !== this.#term) this.#takeOver(term, nowMs);
    const isApplied = this.#dependencies.table.index >= this.#awaitedIndex;
    let isDecided = true;
    for (const [session, suspect] of this.#suspects) {
      const hasReturned = suspect.verdict !== 'ended' && session.attachment !== suspect.attachment;
      if (session.isDead || hasReturned) this.#suspects.delete(session);
      else if (nowMs < suspect.dueMs) this.#wakeAt(suspect.dueMs);
      else if (suspect.verdict !== 'ended') this.#probe(suspect);
      else {
        if (isApplied) this.#expire(session, suspect, term, nowMs);
        this.#retryLater(suspect);
      }
      isDecided &&= suspect.verdict === 'unproved' || !this.#suspects.has(session);
    }
    if (isDecided || nowMs >= (this.#delayUntilMs ?? nowMs)) this.#delayUntilMs = undefined;
    this.#wakeAt(this.#delayUntilMs);
    this.#sweep(nowMs);
  }

  stop(): void {
    this.#timer.stop();
  }

  #takeOver(term: number, nowMs: number): void {
    this.#forget();
    this.#term = term;
    if (this.#dependencies.probe === undefined) return;
    for (const session of this.#sessions()) this.#suspect(session, nowMs);
    this.#delayUntilMs = nowMs + MAX_START_DELAY_MS;
    this.#sweepsMs = [nowMs];
  }

  #forget(): void {
    this.#term = undefined;
    this.#awaitedIndex = 0;
    this.#suspects.clear();
    this.#reported = new WeakSet();
  }

  #suspect(session: Session, dueMs = this.#dependencies.clock.nowMs(), verdict: Suspect['verdict'] = 'none'): void {
    const life = lifeOf(session);
    if (life === undefined || this.#suspects.get(session)?.verdict === 'ended') return;
    this.#suspects.set(session, { life, attachment: session.attachment, dueMs, pauseMs: 0, verdict });
    this.#timer.set(dueMs);
  }

  #probe(suspect: Suspect): void {
    const { probe, clock, turns } = this.#dependencies;
    suspect.dueMs = Number.POSITIVE_INFINITY;
    void probe?.hasEnded(suspect.life).then((hasEnded) => {
      suspect.verdict = hasEnded ? 'ended' : 'unproved';
      if (hasEnded) [suspect.dueMs, suspect.pauseMs] = [clock.nowMs(), 0];
      else this.#retryLater(suspect);
      turns.wake();
    });
  }

  #retryLater(suspect: Suspect): void {
    suspect.pauseMs = Math.min(2 * suspect.pauseMs || FIRST_PAUSE_MS, MAX_PAUSE_MS);
    suspect.dueMs = this.#dependencies.clock.nowMs() + suspect.pauseMs;
    this.#timer.set(suspect.dueMs);
  }

  /** Proposes the next step: the delay of the session's ticks if it has any, and then its expiry. */
  #expire(session: Session, suspect: Suspect, term: number, nowMs: number): void {
    const { leases } = this.#dependencies;
    const ticks = [...session.requests.values()].filter(holdsSchedule);
    if (suspect.delays === undefined && ticks.length > 0) {
      const restMs = (leases.expiryOf(session.id) ?? nowMs + withGrace(session.ttlMs)) - nowMs;
      const delays = ticks.map((tick) => ({ tick, delayMs: Math.max(1, Math.ceil(restMs)) + lockDelayOf(tick) }));
      if (this.#propose(delayCommands(session, delays))) suspect.delays = delays;
    } else if (suspect.delays?.some(({ tick, delayMs }) => ticks.includes(tick) && lockDelayOf(tick) < delayMs)) {
      // The table has refused a delay, at one of its limits.
      this.#suspects.delete(session);
    } else this.#propose(expiryCommands(session, term));
  }

  #propose(commands: readonly Command[]): boolean {
    const result = proposeEncoded(this.#dependencies.driver, commands.map(encodeCommand));
    if (result.type === 'accepted') this.#awaitedIndex = result.firstIndex + commands.length - 1;
    return result.type === 'accepted';
  }

  #sweep(nowMs: number): void {
    const [dueMs = Number.POSITIVE_INFINITY] = this.#sweepsMs;
    if (nowMs < dueMs) this.#wakeAt(dueMs);
    if (nowMs < dueMs || this.#isSweeping) return;
    this.#sweepsMs.shift();
    this.#isSweeping = true;
    const lives = (): string[] => this.#sessions().flatMap((session) => lifeOf(session) ?? []);
    void this.#dependencies.probe?.sweep(lives).then(() => {
      this.#isSweeping = false;
      this.#wakeAt(this.#sweepsMs[0]);
    });
  }

  #wakeAt(dueMs = Number.POSITIVE_INFINITY): void {
    if (Number.isFinite(dueMs)) this.#timer.set(dueMs);
  }

  #sessions(): Session[] {
    const { table } = this.#dependencies;
    const all = Array.from({ [Symbol.iterator]: () => table.sessions() });
    return all.flatMap(({ id, isDead }) => (isDead ? [] : (table.sessionOf(id) ?? [])));
  }
}

function lifeOf({ identity }: Session): string | undefined {
  return valueIn(identity, LIFE_KEY);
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
 * Keeps the locks of ticks reserved until the session would have expired. A tick fails at its second crash, and a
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
