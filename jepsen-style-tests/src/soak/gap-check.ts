import { Findings } from '../checker/findings.ts';
import type { Verdict } from '../checker/verdict.ts';
import { SCHEDULES } from './application.ts';
import type { Stamped } from './journal.ts';

/** lockd reports a gap whose first tick is older than this. */
const SILENT_MS = 60_000;
/** A gap is judged after this many later starts. By then, a probe has copied its record to the journal. */
const LATER_STARTS = 5;

interface Start {
  readonly tick: number;
  readonly atNs: number;
  /** Up to when a fault or its aftermath had lasted, at this start. */
  readonly disturbedNs: number;
  /** When an interrupted run was resumed, before the next start. */
  readonly resumedNs: number[];
}

interface Timeline {
  readonly everyMs: number;
  readonly starts: Start[];
  reported: number[];
  warnedNs: number;
}

/**
 * Checks the ticks between two that have started, which may have no entry in the journal. Only a fault may drop them
 * without a report, and only for a minute.
 */
export class GapCheck {
  readonly ticks = { skipped: 0, silent: 0 };
  readonly #findings = new Findings([]);
  readonly #aftermathNs: number;
  readonly #stretch: number;
  #timelines: Map<string, Timeline>;
  #isInFault = false;
  #disturbedNs = Number.NEGATIVE_INFINITY;

  /** `stretch` is that of the workload. */
  constructor(aftermathNs: number, stretch = 1) {
    this.#aftermathNs = aftermathNs;
    this.#stretch = stretch;
    this.#timelines = emptyTimelines(stretch);
  }

  add(entry: Stamped): void {
    if (this.#isInFault || entry.type === 'overload') this.#disturbedNs = entry.atNs;
    if (entry.type === 'fault') this.#isInFault = entry.causes.length > 0;
    else if (entry.type === 'records-wiped') this.#endTimelines();
    else if (entry.type === 'reported') this.#timelines.get(entry.name)?.reported.push(Date.parse(entry.key));
    else if (entry.type === 'started') this.#started(entry.name, Date.parse(entry.key), entry.atNs);
    else if (entry.type === 'message' && entry.kind === 'warning LOCKD_SCHEDULE_GAP')
      for (const [name, timeline] of this.#timelines) if (entry.text.includes(name)) timeline.warnedNs = entry.atNs;
  }

  finish(): readonly Verdict[] {
    this.#endTimelines();
    return [this.#findings.verdict('no silent gap', 'intervals between ticks')];
  }

  #started(name: string, tick: number, atNs: number): void {
    const timeline = this.#timelines.get(name);
    if (timeline === undefined) return;
    const latest = timeline.starts.at(-1);
    if (tick <= (latest?.tick ?? 0)) {
      latest?.resumedNs.push(atNs);
      return;
    }
    const disturbedNs = this.#disturbedNs + this.#aftermathNs;
    if (timeline.starts.push({ tick, atNs, disturbedNs, resumedNs: [] }) > LATER_STARTS + 1)
      this.#judgeFirstGap(name, timeline, false);
  }

  #endTimelines(): void {
    for (const [name, timeline] of this.#timelines)
      while (timeline.starts.length > 1) this.#judgeFirstGap(name, timeline, true);
    this.#timelines = emptyTimelines(this.#stretch);
  }

  /** `mayLackRecords`: a probe may not have copied them, so only a gap that needs a warning can be judged. */
  #judgeFirstGap(name: string, timeline: Timeline, mayLackRecords: boolean): void {
    const { everyMs, starts, reported, warnedNs } = timeline;
    const [before, after] = [starts.shift() as Start, starts[0] as Start];
    timeline.reported = reported.filter((tick) => tick > after.tick);
    this.#findings.judged++;

    // A record stands for the skipped ticks before it too.
    const recorded = Math.max(before.tick, ...reported.filter((tick) => tick < after.tick));
    const last = after.tick - everyMs;
    const silentMs = warnedNs > before.atNs ? 0 : last - recorded;
    this.ticks.skipped += (last - before.tick - silentMs) / everyMs;
    const longestMs = Math.min(silentMs, longestPartMs(before, after));
    if (longestMs <= (mayLackRecords || after.disturbedNs > before.atNs ? SILENT_MS : 0)) {
      this.ticks.silent += silentMs / everyMs;
      return;
    }
    const [from, to] = [recorded + everyMs, last].map((tick) => new Date(tick).toISOString());
    this.#findings.add(name, `the ticks of ${name} from ${from} to ${to} were neither run nor reported`, []);
  }
}

/** A resumed run divides a gap, and lockd judges each part by itself. Infinite if the gap is undivided. */
function longestPartMs({ atNs, resumedNs }: Start, after: Start): number {
  if (resumedNs.length === 0) return Number.POSITIVE_INFINITY;
  return Math.max(...[...resumedNs, after.atNs].map((endNs, at) => endNs - (resumedNs[at - 1] ?? atNs))) / 1e6;
}

function emptyTimelines(stretch: number): Map<string, Timeline> {
  return new Map(
    SCHEDULES.map(({ name, everyMs }) => [name, { everyMs: stretch * everyMs, starts: [], reported: [], warnedNs: 0 }]),
  );
}
