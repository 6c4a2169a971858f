import { Findings } from '../checker/findings.ts';
import type { Verdict } from '../checker/verdict.ts';
import { BATCH } from './application.ts';
import { type Cause, nameOf, type Stamped } from './journal.ts';

/** The causes of each kind of message. Any other kind fails the run, whatever the fault. */
const EXPLAINED_BY: Readonly<Record<string, readonly Cause[]>> = {
  'error LOCKD_LOST': ['outage'],
  'error LOCKD_NO_QUORUM': ['outage'],
  'error LOCKD_OUTCOME_UNKNOWN': ['outage'],
  'error LOCKD_SESSION_EXPIRED': ['outage'],
  'error LOCKD_WAIT_TIMEOUT': ['outage'],
  'event lost': ['outage'],
  'onError LOCKD_LOST': ['outage'],
  'warning LOCKD_LOST': ['outage'],
  'warning LOCKD_NO_QUORUM': ['outage'],
  // On one machine, a full thread pool holds up the only node's writes.
  'warning LOCKD_NOT_READY': ['outage', 'disk'],
  'warning LOCKD_RESULT_UNRECORDED': ['outage'],
  'warning LOCKD_SCHEDULE_GAP': ['outage'],
  // A run that a stop has interrupted, or that a slow disk has delayed, can reach the next tick.
  'warning LOCKD_SCHEDULE_LONG_RUN': ['stop', 'outage', 'disk'],
  'warning LOCKD_SCHEDULE_REPEATED': ['outage'],
  'warning LOCKD_SCHEDULE_UNRECORDED': ['outage'],
  'warning LOCKD_SEVERAL_DATA_DIRS': ['wipe'],
  'warning LOCKD_SLOW_WRITES': ['disk'],
  'warning LOCKD_WORK_UNFINISHED': ['outage'],
  'log cannot reach a peer': ['stop', 'outage'],
  'log the link to a peer ended': ['stop', 'outage'],
  'log closed the link to an unresponsive peer': ['outage'],
  'log the disk is stalled: a log write has not completed': ['disk'],
};
/** These describe the container in which the harness runs. */
const OF_CONTAINER = ['warning LOCKD_NO_VOLUME', 'warning LOCKD_LOCAL_VOLUME', 'warning LOCKD_UNKNOWN_MOUNT'];
/** How many messages can wait for an `overload` entry, which is written afterwards. */
const MAX_SUSPECTS = 1000;

type Message = Extract<Stamped, { type: 'message' }>;

/** Checks that a fault explains every warning, error, and log line above `info`. */
export class MessageCheck {
  readonly counts: Map<string, number> = new Map();
  readonly #findings = new Findings([]);
  readonly #originNs: number;
  readonly #ttlNs: number;
  readonly #untilNs = new Map<Cause, number>();
  readonly #stopping = new Set<string>();
  /** When each application requested the latest lock that it got. */
  readonly #servedNs = new Map<string, number>();
  #active: readonly Cause[] = [];
  readonly #suspects: Message[] = [];
  #overloadedUntilNs = 0;
  #ofOverload = 0;
  /** The cluster that `autoInit` has created first. New processes warn of it too. */
  #firstCluster: string | undefined;

  /** A cause still explains messages for one session TTL after the applications have recovered. */
  constructor(originNs: number, ttlNs: number) {
    this.#originNs = originNs;
    this.#ttlNs = ttlNs;
  }

  add(entry: Stamped): void {
    if (entry.type === 'message') this.#judge(entry);
    else if (entry.type === 'served') this.#servedNs.set(nameOf(entry.by), entry.askedNs);
    else if (entry.type === 'stopping') this.#stopping.add(entry.by);
    else if (entry.type === 'closed') this.#stopping.delete(entry.by);
    else if (entry.type === 'fault') {
      for (const cause of this.#active) this.#untilNs.set(cause, entry.atNs + this.#ttlNs);
      this.#active = entry.causes;
    } else if (entry.type === 'overload') {
      this.#overloadedUntilNs = entry.atNs + this.#ttlNs;
      for (const message of this.#suspects.splice(0)) {
        if (message.atNs >= entry.sinceNs) this.#ofOverload++;
        else this.#fail(message);
      }
    }
  }

  finish(): readonly Verdict[] {
    for (const message of this.#suspects) this.#fail(message);
    const overload = this.#ofOverload === 0 ? '' : ` (${this.#ofOverload} explained only by an overloaded machine)`;
    return [this.#findings.verdict('messages explained', `warnings and errors${overload}`)];
  }

  #judge(message: Message): void {
    const { kind, by, atNs } = message;
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    this.#findings.judged++;
    if (OF_CONTAINER.includes(kind) || (kind === 'error LOCKD_CLOSED' && this.#stopping.has(by))) return;
    // `close()` names each job that it refuses, except an item of `each`.
    if (kind === 'warning LOCKD_JOBS_REFUSED' && this.#stopping.has(by) && !message.text.includes('`each` "')) return;
    // Every run of the batch outlasts its interval.
    if (kind === 'warning LOCKD_SCHEDULE_LONG_RUN' && message.text.includes(`"${BATCH.name}"`)) return;
    if (kind === 'warning LOCKD_CREATING_CLUSTER' && this.#firstCluster === undefined) return;
    if (kind === 'warning LOCKD_NEW_CLUSTER' && (this.#firstCluster ??= clusterIn(message)) === clusterIn(message))
      return;
    // A session outlasts two thirds of its TTL without contact, so no brief fault explains its loss.
    const isEarlyLoss = kind === 'event lost' && atNs - (this.#servedNs.get(nameOf(by)) ?? -Infinity) < this.#ttlNs / 2;
    const causes = isEarlyLoss ? undefined : EXPLAINED_BY[kind];
    if (causes?.some((cause) => this.#active.includes(cause) || atNs < (this.#untilNs.get(cause) ?? 0))) return;
    // The rate limit has delayed this warning, so its fault may be over.
    if (message.text.includes('since the last warning') && causes?.some((cause) => this.#untilNs.has(cause))) return;
    if (causes === undefined || this.#suspects.length >= MAX_SUSPECTS) this.#fail(message);
    else if (atNs < this.#overloadedUntilNs) this.#ofOverload++;
    else this.#suspects.push(message);
  }

  #fail({ kind, text, by, atNs }: Message): void {
    const at = ((atNs - this.#originNs) / 1e9).toFixed(1);
    this.#findings.add(kind, `no fault explains "${kind}" in ${by} at ${at} s: ${text}`, []);
  }
}

function clusterIn({ text }: Message): string {
  return /cluster (\S+)/.exec(text)?.[1] ?? text;
}
