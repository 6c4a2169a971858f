import type { Condition } from '@lockd/client/protocol';
import { condition } from '../explain/conditions.ts';
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import type { Clock } from '../support/clock.ts';

/** A refused request is reported in the node's health status for this long. */
export const RECENT_MS = 60_000;

/** The remedy for too many records. `schedule` has no `keep`. */
export const FEWER_RECORDS = 'fewer schedules, or give other jobs and latches a shorter `keep`';

/** Every cause for which a node refuses a valid request, and how its condition describes it. No text names a lock. */
export const REFUSAL_CAUSES = {
  // No text, because the node reports a full disk as a health condition of its own for as long as it lasts.
  'disk-full': undefined,
  'record-share': `its records are above its share of the remaining room. Use ${FEWER_RECORDS}` as string,
  quota: 'its quota is used up. Release locks, or raise "quota" in the access file',
  forbidden: 'it lacks a right. The log of the node names the right and the lock',
  overloaded: 'too many requests were in flight. Compare the DISK and RTT columns of lockd status',
  'no-memory': 'they did not fit into the lock table. Release locks, or raise --max-old-space-size in NODE_OPTIONS',
  'no-record-room': `there was no room for their records. Use ${FEWER_RECORDS}` as string,
  'unacknowledged-answers':
    'the lock table had no room for answers that a client has not acknowledged. Send fewer operations at a time',
  'pending-requests':
    'a session, a connection or the node was at its limit of pending requests. Send fewer requests at a time',
  'connection-limit':
    'the node was at its limit of connections, or a connection at its limit of sessions. Share one client in each process, or raise the limit of open files',
  'table-limit':
    'the lock table was at one of its limits, such as the waiters of one lock. The errors of the clients name the limit',
} as const;

export type RefusalCause = keyof typeof REFUSAL_CAUSES;

export type LimitCause = Extract<RefusalCause, 'pending-requests' | 'connection-limit' | 'table-limit'>;

const OF_CREDENTIAL: ReadonlySet<RefusalCause> = new Set(['record-share', 'quota', 'forbidden']);

/** Why a request is refused. `message` is for its client. */
export interface Refusal {
  readonly cause: RefusalCause;
  readonly message: string;
}

/** Counts the requests that this node refuses, and keeps their recent causes. */
export class Refusals {
  /** Number of refused requests since the node started. */
  count = 0;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #overloaded: Counter;
  readonly #forbidden: Counter;
  /** When each cause last applied, by credential. The key is '' for a cause that can hit any client. */
  readonly #lastMs = new Map<RefusalCause, Map<string, number>>();

  constructor(clock: Pick<Clock, 'nowMs'>, metrics: MetricsRegistry) {
    this.#clock = clock;
    this.#overloaded = metrics.counter(
      'lockd_refused_overloaded_total',
      'Requests refused because of load, the memory limit or a quota.',
    );
    this.#forbidden = metrics.counter(
      'lockd_refused_forbidden_total',
      'Requests refused because their credential lacks a right.',
    );
  }

  /** Records a refused request. `credential` is the name of the caller's credential, if it has one. */
  note(cause: RefusalCause, credential = ''): void {
    (cause === 'forbidden' ? this.#forbidden : this.#overloaded).add();
    this.#remember(cause, OF_CREDENTIAL.has(cause) ? credential : '');
  }

  /** Notes a refusal at a fixed limit that `lockd_refused_overloaded_total` does not count. */
  noteLimit(cause: LimitCause): void {
    this.#remember(cause, '');
  }

  #remember(cause: RefusalCause, credential: string): void {
    this.count++;
    this.#lastMs.getOrInsertComputed(cause, () => new Map()).set(credential, this.#clock.nowMs());
  }

  conditions(): Condition[] {
    const conditions: Condition[] = [];
    for (const [cause, lastMs] of this.#lastMs) {
      const text = REFUSAL_CAUSES[cause];
      for (const [credential, atMs] of lastMs) {
        if (text === undefined || this.#clock.nowMs() - atMs >= RECENT_MS) lastMs.delete(credential);
        else {
          const whose = credential === '' ? '' : ` of credential "${credential}"`;
          conditions.push(condition(cause, `requests${whose} were refused in the last minute: ${text}`, credential));
        }
      }
    }
    return conditions;
  }
}
