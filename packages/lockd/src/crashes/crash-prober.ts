import { LIFE_KEY, valueIn } from '../lock-table/state/identity.ts';
import type { Session } from '../lock-table/state/session.ts';
import { EarliestTimer } from '../support/earliest-timer.ts';
import { backOff, type CrashWatch, type CrashWatchDependencies, type Retry } from './crash-watch.ts';

/** A *life* is the text by which a client with `onCrash: 'release'` lets the node check for its process. */
export interface CrashProbe {
  /** Resolves to true only on proof that the process has ended. Never rejects. */
  hasEnded(life: string): Promise<boolean>;
  /** Removes what ended processes have left behind, except for the lives of current sessions. Never rejects. */
  sweep(currentLives: () => readonly string[]): Promise<void>;
}

export interface CrashProberDependencies extends Pick<CrashWatchDependencies, 'clock' | 'turns' | 'driver' | 'table'> {
  readonly probe: CrashProbe;
  readonly crashWatch: Pick<CrashWatch, 'onReport'>;
}

const MAX_START_DELAY_MS = 250;
/** A session can end just before its process, so each sweep is repeated after this time. */
const SECOND_SWEEP_MS = 1000;

/** A session with a life, whose client has no connection. `dueMs` is infinite during a probe, and after a proof. */
interface Suspect extends Retry {
  readonly life: string;
  readonly attachment: number;
  verdict: 'none' | 'unproved' | 'ended';
}

/** For `peers: 'this-machine'`: probes the processes of disconnected sessions, and reports the ended ones. */
export class CrashProber {
  readonly #dependencies: CrashProberDependencies;
  readonly #suspects = new Map<Session, Suspect>();
  readonly #timer: EarliestTimer;
  #term: number | undefined;
  #delayUntilMs: number | undefined;
  #sweepsMs: number[] = [];
  #isSweeping = false;

  constructor(dependencies: CrashProberDependencies) {
    this.#dependencies = dependencies;
    this.#timer = new EarliestTimer(dependencies.clock, () => dependencies.turns.wake());
  }

  /** Whether commands must wait for a new host's first probes, so that a script's first `tryLock` succeeds. */
  get isDelaying(): boolean {
    return this.#delayUntilMs !== undefined;
  }

  sessionDetached(id: number): void {
    const { table, clock } = this.#dependencies;
    const session = table.sessionOf(id);
    if (session !== undefined) this.#suspect(session, clock.nowMs());
  }

  sessionEnded(id: number): void {
    const session = this.#dependencies.table.sessionOf(id);
    if (session === undefined || lifeOf(session) === undefined) return;
    const nowMs = this.#dependencies.clock.nowMs();
    this.#sweepsMs = [nowMs, nowMs + SECOND_SWEEP_MS];
    this.#timer.set(nowMs);
  }

  /** Call it before the clients' commands are proposed, and only after `Downtime` has caught up. */
  beginTurn(): void {
    const { driver, clock } = this.#dependencies;
    const { isReady, term } = driver.status();
    if (!isReady || (term === this.#term && this.#suspects.size === 0 && this.#sweepsMs.length === 0)) return;
    const nowMs = clock.nowMs();
    if (term !== this.#term) this.#takeOver(term, nowMs);
    let isDecided = true;
    for (const [session, suspect] of this.#suspects) {
      const hasReturned = suspect.verdict !== 'ended' && session.attachment !== suspect.attachment;
      if (session.isDead || hasReturned) this.#suspects.delete(session);
      else if (nowMs < suspect.dueMs) this.#wakeAt(suspect.dueMs);
      else void this.#probe(suspect, term);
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
    this.#term = term;
    this.#suspects.clear();
    for (const session of this.#sessions()) this.#suspect(session, nowMs);
    this.#delayUntilMs = nowMs + MAX_START_DELAY_MS;
    this.#sweepsMs = [nowMs];
  }

  #suspect(session: Session, dueMs: number): void {
    const life = lifeOf(session);
    if (life === undefined || this.#suspects.get(session)?.verdict === 'ended') return;
    this.#suspects.set(session, { life, attachment: session.attachment, dueMs, pauseMs: 0, verdict: 'none' });
    this.#timer.set(dueMs);
  }

  async #probe(suspect: Suspect, term: number): Promise<void> {
    const { probe, crashWatch, clock, turns } = this.#dependencies;
    const { life } = suspect;
    suspect.dueMs = Number.POSITIVE_INFINITY;
    const hasEnded = await probe.hasEnded(life);
    const answer = hasEnded ? crashWatch.onReport({ suspected: [life], ended: [life], term }) : undefined;
    suspect.verdict = answer?.connected.length === 0 ? 'ended' : 'unproved';
    // The kernel closes the connections and the life socket of a killed process in any order.
    if (suspect.verdict === 'unproved') this.#timer.set(backOff(suspect, clock.nowMs()));
    turns.wake();
  }

  #sweep(nowMs: number): void {
    const [dueMs = Number.POSITIVE_INFINITY] = this.#sweepsMs;
    if (nowMs < dueMs) this.#wakeAt(dueMs);
    if (nowMs < dueMs || this.#isSweeping) return;
    this.#sweepsMs.shift();
    this.#isSweeping = true;
    const lives = (): string[] => this.#sessions().flatMap((session) => lifeOf(session) ?? []);
    void this.#dependencies.probe.sweep(lives).then(() => {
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
