import { CONTRADICTED_MS, MAX_REPEAT_MS, WITNESS_SCAN_MS } from '../cluster/timing.ts';
import { type Clock, sleep } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import type { CrashProbe } from './crash-prober.ts';
import { type CrashAnswer, type CrashReport, MAX_LIVES } from './crash-report.ts';
import { createCrashProbe, type LifeSystem } from './life.ts';

/** The kernel may close a killed process's connection just before its life socket. */
const MIN_PAUSE_MS = 5;
/** The pause between two rounds is this share of the time since the last event. */
const PAUSE_SHARE = 0.1;

export interface CrashWitnessDependencies {
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly log: Pick<Logger, 'warn'>;
  readonly system: LifeSystem;
  /** Never rejects. */
  readonly askLeader: (report: CrashReport) => Promise<({ readonly ok: true } & CrashAnswer) | { readonly ok: false }>;
  /** Gets the reason why the sessions of an ended process may be left to their TTL. */
  readonly onUnprovable: (error: Error) => void;
}

/** A socket that has refused a connection. */
interface Suspect {
  readonly life: string;
  /**
   * The term of the leader that has a session with this life. Only a refusal after that answer is proof: a new socket
   * also refuses connections between `bind` and `listen`, but no session has its life by then.
   */
  term?: number;
  /** When that leader first answered that the session is connected. */
  contradictedMs?: number;
}

/**
 * Implements `onCrash: 'release'` in an instance: reports the ended processes of its data directory to the leader's
 * `CrashWatch`, and removes their sockets. It runs while there are sockets, most often just after an event.
 *
 * The leader cannot reach the sockets, so a report takes these steps:
 * 1. The witness probes the folder at its start, and when a process registers or is lost. Because a process may die
 *    before it registers, the probes continue while there are sockets, at intervals that grow to 5 s. An empty folder
 *    is read again when a client connects.
 * 2. It sends the sockets that refuse connections to the leader, in the control operation `witness`. The leader finds
 *    their sessions in an index.
 * 3. It probes those again, because only a refusal after the session began is proof, and reports them as ended. It
 *    removes the others.
 * 4. The leader's `CrashWatch` expires the sessions of each reported process.
 *
 * A copied disk has other inodes, and matches no session. The leader accepts no report, on one machine or several,
 * while a session of that process is connected to it. The report is false if that lasts for 5 s, and is never repeated
 * to another leader. In both cases, the instance removes the socket. Process IDs prove nothing here, because cloned
 * machines share them.
 */
export class CrashWitness {
  readonly #dependencies: CrashWitnessDependencies;
  readonly #probe: CrashProbe;
  /** By subject. At most `MAX_LIVES`. */
  readonly #suspects = new Map<string, Suspect>();
  /** The term of the leader that answered last. */
  #term = 0;
  #eventMs = 0;
  #hasNewEvent = false;
  #wake = (): void => {};
  #isRunning = false;
  /** Set while the sockets from this subject on are being removed. */
  #trimmedFrom: string | undefined;
  #isStopped = false;

  constructor(dependencies: CrashWitnessDependencies) {
    this.#dependencies = dependencies;
    this.#probe = createCrashProbe(dependencies.system, dependencies.onUnprovable);
  }

  /** Call this when the instance starts, and when a process registers or is lost. */
  check(): void {
    this.#eventMs = this.#dependencies.clock.nowMs();
    this.#hasNewEvent = true;
    if (this.#isRunning) this.#wake();
    else void this.#run();
  }

  /** Call this when a client connects. Its process may have created the first socket, and may never register. */
  resume(): void {
    if (!this.#isRunning) void this.#run();
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    const { clock } = this.#dependencies;
    const passedMs = (): number => clock.nowMs() - this.#eventMs;
    this.#isRunning = true;
    while (!this.#isStopped) {
      const mayHaveSockets = await this.#scan();
      const hasNewSession = this.#suspects.size > 0 && (await this.#report());
      if (hasNewSession || this.#hasNewEvent) continue;
      if (!mayHaveSockets) break;
      const maxPauseMs = this.#suspects.size > 0 ? MAX_REPEAT_MS : WITNESS_SCAN_MS;
      const pauseMs = Math.min(maxPauseMs, Math.max(MIN_PAUSE_MS, Math.round(PAUSE_SHARE * passedMs())));
      await Promise.race([sleep(clock, pauseMs), new Promise<void>((resolve) => (this.#wake = resolve))]);
    }
    this.#isRunning = false;
  }

  /** Finds the sockets that refuse connections, newest first. Resolves to false if there are no sockets. */
  async #scan(): Promise<boolean> {
    this.#hasNewEvent = false;
    const trimmedFrom = this.#trimmedFrom ?? '';
    const listed = this.#list();
    if (listed === undefined) return true;
    const subjects = listed
      .filter((subject) => subject > trimmedFrom)
      .toSorted()
      .toReversed();
    const found = new Map<string, Suspect>();
    for (const [position, subject] of subjects.entries()) {
      if (found.size === MAX_LIVES) {
        void this.#trim(subjects.slice(position));
        break;
      }
      const known = this.#suspects.get(subject);
      const suspect = known ?? { life: this.#lifeOf(subject) };
      if (known !== undefined || (await this.#probe.hasEnded(suspect.life))) found.set(subject, suspect);
    }
    this.#suspects.clear();
    for (const [subject, suspect] of found) this.#suspects.set(subject, suspect);
    return listed.length > 0;
  }

  #lifeOf(subject: string): string {
    return `${subject} ${this.#dependencies.system.placeOf(subject)}`;
  }

  /** Returns undefined if the folder cannot be read. */
  #list(): readonly string[] | undefined {
    try {
      return this.#dependencies.system.list();
    } catch (error) {
      this.#dependencies.onUnprovable(error as Error);
      return undefined;
    }
  }

  /** Sends one report, and acts on the answer. Resolves to whether the leader has named a life for the first time. */
  async #report(): Promise<boolean> {
    const { askLeader } = this.#dependencies;
    const term = this.#term;
    const ended: string[] = [];
    for (const [subject, suspect] of this.#suspects) {
      if (suspect.term !== term) continue;
      if (await this.#probe.hasEnded(suspect.life)) ended.push(suspect.life);
      else this.#suspects.delete(subject);
    }
    if (this.#isStopped) return false;
    const answer = await askLeader({ suspected: [...this.#suspects.values()].map(({ life }) => life), ended, term });
    return answer.ok && this.#follow(answer);
  }

  async #follow({ term, lives, connected }: CrashAnswer): Promise<boolean> {
    const nowMs = this.#dependencies.clock.nowMs();
    const [named, contradicted] = [new Set(lives), new Set(connected)];
    let hasNewSession = false;
    this.#term = term;
    for (const [subject, suspect] of this.#suspects) {
      const { life, contradictedMs } = suspect;
      // The process may run in the original of this cloned VM. A new leader, to which it has not connected yet, would
      // accept the report.
      const isDisproved =
        contradictedMs !== undefined &&
        (term !== suspect.term || (contradicted.has(life) && nowMs - contradictedMs >= CONTRADICTED_MS));
      if (isDisproved || !named.has(life)) {
        this.#suspects.delete(subject);
        if (await this.#probe.hasEnded(life)) this.#remove(subject);
        continue;
      }
      hasNewSession ||= suspect.term !== term;
      suspect.term = term;
      if (contradicted.has(life)) suspect.contradictedMs ??= nowMs;
    }
    return hasNewSession;
  }

  /** Removes the oldest sockets without a report, because a crash loop may never reach a leader. */
  async #trim(subjects: readonly string[]): Promise<void> {
    const { log } = this.#dependencies;
    if (this.#trimmedFrom !== undefined) return;
    this.#trimmedFrom = subjects[0];
    let count = 0;
    for (const subject of subjects) {
      if (this.#isStopped) break;
      if (!(await this.#probe.hasEnded(this.#lifeOf(subject)))) continue;
      this.#remove(subject);
      count++;
    }
    this.#trimmedFrom = undefined;
    if (count > 0) log.warn('too many crashes to report: the sessions of the oldest expire by their TTL', { count });
  }

  #remove(subject: string): void {
    try {
      this.#dependencies.system.remove(subject);
    } catch {
      // A later scan finds the socket again.
    }
  }
}
