import { Findings } from '../checker/findings.ts';
import type { Verdict } from '../checker/verdict.ts';
import { BatchCheck } from './batch-check.ts';
import type { JobId, Stamped } from './journal.ts';

/** A job is judged and forgotten when the journal has not named it for this long. A later repeat is missed. */
const SETTLED_NS = 300e9;
/** One idle probe can precede the schedule's request. The next one of the same process cannot. */
const IDLE_PROBES = 2;
/** Captures the schedule, the last skipped tick, and the tick whose run has displaced it. */
const SKIP = /"(.+?)" skips its .*?(\S+), because its run of (\S+)/;

interface Job extends JobId {
  atNs: number;
  isTick: boolean;
  isReported: boolean;
  /** The tick whose run has displaced this one, according to a warning. */
  displacedBy?: Job | undefined;
  readonly runs: Run[];
  /** The number of idle probes, by process. */
  readonly idle: Map<string, number>;
}

interface Run {
  readonly job: Job;
  readonly by: string;
  /** Orders the runs, because a freeze can delay a journal entry. */
  readonly token: number;
  finishedNs?: number;
  /** Why the result must have been recorded. */
  proof?: string;
}

/**
 * Checks ticks, `once` jobs and batches. A repeat or a loss is a violation if the journal proves that nothing forced
 * it, so a slow machine causes none.
 */
export class JobCheck {
  readonly ticks = { finished: 0, restarted: 0, failed: 0 };
  readonly batches: BatchCheck = new BatchCheck();
  readonly #repeats = new Findings([]);
  readonly #losses = new Findings([]);
  readonly #skips = new Findings([]);
  readonly #pauses = new Findings([]);
  /** Least recently named first. */
  readonly #jobs = new Map<string, Job>();
  /** Runs whose result may not be recorded yet. */
  readonly #pending = new Set<Run>();
  /** The first and the last tick that has started, by schedule. */
  readonly #spans = new Map<string, { readonly first: string; readonly last: string }>();
  readonly #paused = new Map<string, { readonly atNs: number; readonly untilNs: number }>();

  add(entry: Stamped): void {
    const { by, atNs } = entry;
    this.batches.add(entry);
    if ('key' in entry) this.#addToJob(entry);
    else if (entry.type === 'served')
      this.#settle(by, ({ finishedNs = Infinity }) => finishedNs < entry.askedNs, 'its session was served afterwards');
    else if (entry.type === 'closed') this.#settle(by, () => true, 'close() resolved without a warning');
    else if (entry.type === 'session-lost') this.#settle(by, () => true);
    else if (entry.type === 'message' && entry.kind === 'warning LOCKD_RESULT_UNRECORDED')
      this.#settle(by, ({ job }) => entry.text.includes(`"${job.name}" (${job.key})`));
    else if (entry.type === 'message' && entry.kind === 'warning LOCKD_SCHEDULE_LONG_RUN') {
      const [, name = '', key = '', earlier] = SKIP.exec(entry.text) ?? [];
      this.#jobOf({ name, key }, atNs).displacedBy = this.#jobs.get(`${name} ${earlier}`);
    } else if (entry.type === 'paused') {
      this.#paused.set(entry.name, entry);
      if (entry.untilNs > atNs) this.#pauses.judged++;
    } else if (entry.type === 'enter') {
      const pause = this.#paused.get(entry.name);
      if (pause !== undefined && pause.atNs < entry.heldNs && entry.heldNs < pause.untilNs)
        this.#pauses.add(entry.name, `${by} ran ${entry.name} during its pause`, []);
    } else if (entry.type === 'records-wiped') {
      this.#judgeUpTo(Infinity);
      this.#spans.clear();
      this.#paused.clear();
    }
    this.#judgeUpTo(atNs - SETTLED_NS);
  }

  finish(): readonly Verdict[] {
    this.#judgeUpTo(Infinity);
    return [
      this.#repeats.verdict('no job repeated', 'ticks and once jobs'),
      this.#losses.verdict('no tick lost', 'ticks'),
      this.#skips.verdict('no false skip', 'ticks'),
      this.#pauses.verdict('no tick in a pause', 'pauses'),
      ...this.batches.finish(),
    ];
  }

  #jobOf({ name, key }: JobId, atNs: number): Job {
    const id = `${name} ${key}`;
    const job: Job = this.#jobs.get(id) ?? {
      name,
      key,
      atNs,
      isTick: true,
      isReported: false,
      runs: [],
      idle: new Map(),
    };
    job.atNs = atNs;
    this.#jobs.delete(id);
    this.#jobs.set(id, job);
    return job;
  }

  #addToJob(entry: Extract<Stamped, JobId>): void {
    const { name, key, by, atNs } = entry;
    const job = this.#jobOf(entry, atNs);
    const ownRun = job.runs.findLast((run) => run.by === by);
    if (entry.type === 'started') {
      const run = { job, by, token: entry.token };
      job.runs.push(run);
      this.#pending.add(run);
      job.isTick = entry.isTick;
      this.#spans.set(name, { first: this.#spans.get(name)?.first ?? key, last: key });
    } else if (entry.type === 'reported') job.isReported = true;
    else if (entry.type === 'idle') job.idle.set(by, (job.idle.get(by) ?? 0) + 1);
    else if (ownRun === undefined) return;
    else if (entry.type === 'finished') ownRun.finishedNs = atNs;
    else ownRun.proof = 'once() resolved';
  }

  /** Without a `proof`, the runs may repeat. So may those of a killed process, which are never settled. */
  #settle(by: string, isMeant: (run: Run) => boolean, proof?: string): void {
    for (const run of this.#pending) {
      if (run.by !== by || !isMeant(run)) continue;
      this.#pending.delete(run);
      if (proof !== undefined && run.finishedNs !== undefined) run.proof ??= proof;
    }
  }

  #judgeUpTo(limitNs: number): void {
    for (const [id, job] of this.#jobs) {
      if (job.atNs > limitNs) return;
      this.#jobs.delete(id);
      const { name, runs } = job;
      if (runs.length > 0) this.#repeats.judged++;
      for (const run of runs) {
        this.#pending.delete(run);
        const later = runs.find(({ token }) => token > run.token);
        if (run.proof !== undefined && later !== undefined)
          this.#repeats.add(
            name,
            `${later.by} repeated ${id}, although ${run.by} had finished it, and ${run.proof}`,
            [],
          );
      }
      if (job.isTick) this.#judgeTick(job);
    }
  }

  #judgeTick({ name, key, runs, isReported, idle, displacedBy }: Job): void {
    this.#skips.judged++;
    // The tick may still run if the earlier run was interrupted.
    if (runs.length > 0 && displacedBy?.runs.length === 1 && displacedBy.runs[0]?.proof !== undefined)
      this.#skips.add(name, `${name} ${key} has run, although a warning has reported it as skipped`, []);
    const span = this.#spans.get(name);
    const isFinished = runs.some(({ finishedNs }) => finishedNs !== undefined);
    // A new schedule waits for its next tick, and the last tick may still be resumed.
    if (!isFinished && (span === undefined || key < span.first || key >= span.last)) return;
    this.#losses.judged++;
    if (runs.length > 1) this.ticks.restarted++;
    const [witness] = idle.entries().find(([, count]) => count >= IDLE_PROBES) ?? [];
    if (isFinished) this.ticks.finished++;
    else if (isReported) this.ticks.failed += Math.min(runs.length, 1);
    else if (runs.length > 0)
      this.#losses.add(name, `${name} ${key} was interrupted, and neither resumed nor reported`, []);
    else if (witness !== undefined)
      this.#losses.add(
        name,
        `${name} ${key} was neither run nor reported, although ${witness} was served and its lock was free`,
        [],
      );
  }
}
