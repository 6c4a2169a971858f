import { GapCheck } from '../../soak/gap-check.ts';
import { HoldCheck } from '../../soak/hold-check.ts';
import { JobCheck } from '../../soak/job-check.ts';
import type { Cause, Entry, Stamped } from '../../soak/journal.ts';
import { MessageCheck } from '../../soak/message-check.ts';
import type { RunParts } from '../world/run.ts';
import { requirePassed } from '../world/verdicts.ts';
import type { Cluster, Judge } from './judge.ts';

/** Any start may be slow, because DNS and the Kubernetes API are faulty throughout. The first cluster is new too. */
const OF_STARTS = [
  'warning LOCKD_NOT_READY',
  'warning LOCKD_NO_QUORUM',
  'warning LOCKD_SCHEDULE_NEW_CLUSTER',
  'warning LOCKD_CREATING_CLUSTER',
];
/** No fault causes these, or an error without one of lockd's codes. */
const OF_MISTAKES = [
  'error LOCKD_DEADLOCK',
  'error LOCKD_SELF_DEADLOCK',
  'warning LOCKD_SCHEDULE_DUPLICATE',
  'warning LOCKD_SCHEDULE_MISMATCH',
  'warning LOCKD_UNAWAITED_WORK',
  'warning LOCKD_UNHANDLED_ERROR',
];

/**
 * Applies the soak's checks to a simulated fleet. They assume one cluster and faults with known effects, so each check
 * gets only the entries for which its assumptions hold.
 */
export class JournalChecks {
  readonly #parts: RunParts & { readonly judge: Judge };
  readonly #holds = new HoldCheck(0, () => {});
  /** A new cluster may lack the records of an earlier one. `History` judges which. */
  readonly #jobs = new Map<Cluster, JobCheck>();
  readonly #gaps: GapCheck;
  readonly #messages: MessageCheck;
  /** Those of all scenarios so far, because a call or a session can fail long after its fault. */
  #causes: readonly Cause[] | undefined = [];
  #hasBegun = false;

  constructor(parts: RunParts & { readonly judge: Judge }, ttlMs: number, stretch: number) {
    this.#parts = parts;
    this.#gaps = new GapCheck(ttlMs * 1e6, stretch);
    this.#messages = new MessageCheck(0, ttlMs * 1e6);
  }

  /** Whether the scenarios so far stop instances, and only with `close()` while others stay. */
  get isOrderly(): boolean {
    return this.#causes?.includes('stop') === true && this.#causes.every((cause) => cause === 'stop');
  }

  /** Announces faults, and starts the checks. Without `causes`, any call may fail and any tick may be dropped from now on. */
  expect(causes: readonly Cause[] | undefined): void {
    this.#hasBegun = true;
    this.#causes = causes && this.#causes && [...this.#causes, ...causes];
    if (this.#causes !== undefined) this.add('scenario', 0, { type: 'fault', causes: this.#causes });
  }

  /** `session` is the writer's latest, or 0. */
  add(by: string, session: number, unstamped: Entry): void {
    const { world, trace, judge } = this.#parts;
    const entry: Stamped = { ...unstamped, by, atNs: 1000 * world.nowUs };
    if (entry.type !== 'held') trace.event(world.nowUs, by, 'journals', () => JSON.stringify(unstamped));
    if (!this.#hasBegun) return;
    if (entry.type !== 'message' || this.#needsCause(entry.kind)) this.#messages.add(entry);
    if (this.#causes !== undefined) this.#gaps.add(entry);
    if (session === 0 || judge.hasForked) return;
    const cluster = judge.clusterAt(session);
    this.#holds.add(entry.type === 'enter' ? { ...entry, name: `${entry.name} in ${cluster.record.id}` } : entry);
    this.#addToJobs(cluster, entry);
  }

  /** Throws a `Violation` if a check fails or is undecided. */
  finish(): void {
    const checks = [this.#holds, ...this.#jobs.values(), this.#gaps, this.#messages];
    const verdicts = checks.flatMap((each) => each.finish());
    for (const { check, judged } of verdicts) this.#parts.counters.add(`judged: ${check}`, judged);
    requirePassed(verdicts);
  }

  #needsCause(kind: string): boolean {
    if (this.isOrderly) return !OF_STARTS.includes(kind);
    return OF_MISTAKES.includes(kind) || /^(?:error|onError) (?!LOCKD_)/.test(kind);
  }

  #addToJobs(cluster: Cluster, entry: Stamped): void {
    const jobs = this.#jobs.get(cluster) ?? new JobCheck();
    this.#jobs.set(cluster, jobs);
    // After a refusal or a timeout, a schedule backs off although its process is served.
    if (entry.type === 'idle' && !this.isOrderly) return;
    const { by, atNs } = entry;
    // The call that has failed may be the one that records a result.
    const hasFailed = entry.type === 'message' && !entry.kind.startsWith('warning') && !this.isOrderly;
    if (hasFailed) jobs.add({ type: 'session-lost', by, atNs });
    jobs.add(entry);
  }
}
