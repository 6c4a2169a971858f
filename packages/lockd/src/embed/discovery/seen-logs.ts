import { InitError } from './init-error.ts';
import { nameOfLog } from './likely-source.ts';
import { addressOf, type LogEnd, type LogSummary, type Report } from './protocol.ts';

/** Where a log ends. `firstIndex` is that of its cluster. All fields are 0 if there is no log. */
export interface LogPosition {
  readonly firstIndex: number;
  readonly term: number;
  readonly index: number;
}

/** An instance, and its answer to `quarantine`. */
interface Survivor {
  readonly report: Report;
  readonly summary?: LogSummary;
}

interface SeenLog extends LogPosition, Pick<LogEnd, 'leftMs'> {
  readonly report: Report;
}

/** Returns the end of the instance's best log. */
export function positionOf({ report, summary }: Survivor): LogPosition {
  const { index = 0, term = 0, left } = summary ?? {};
  return { firstIndex: index === 0 ? 0 : ((left ?? report).cluster?.firstIndex ?? 0), term, index };
}

/** Sorts the most up-to-date log first. */
export function byPosition(one: LogPosition, other: LogPosition): number {
  return other.firstIndex - one.firstIndex || other.term - one.term || other.index - one.index;
}

/** The logs that one run of `lockd init --replaces` has seen. That run must not recover from a worse one. */
export class SeenLogs {
  readonly #replaces: string;
  readonly #logs: SeenLog[] = [];
  /** By `Report.id`. A plain report lacks the term of the last entry, so it counts only until the log has been read. */
  readonly #unread = new Map<string, Omit<SeenLog, 'term'>>();

  constructor(replaces: string) {
    this.#replaces = replaces;
  }

  /** Takes the answer to a probe, or to the preview. */
  add(report: Report): void {
    const { id, cluster, log, logs = [] } = report;
    if (cluster !== null && log && log.index > 0)
      this.#unread.set(id, { report, firstIndex: cluster.firstIndex, index: log.index });
    for (const end of logs) this.#logs.push({ ...end, report, firstIndex: end.cluster.firstIndex });
  }

  /** Takes the instances that are left, and throws if the best of their logs is worse than an earlier one. */
  check(survivors: readonly Survivor[]): void {
    const logs = survivors.map((survivor) => {
      const { report, summary } = survivor;
      this.#unread.delete(report.id);
      return { ...positionOf(survivor), report, leftMs: summary?.left?.leftMs };
    });
    this.#logs.push(...logs);
    const [best] = logs.sort(byPosition) as [SeenLog];
    const unread = [...this.#unread.values()].map((log) => ({ ...log, term: best.term }));
    const [seen] = [...this.#logs, ...unread].sort(byPosition) as [SeenLog];
    if (byPosition(seen, best) === 0) return;
    const reports = survivors.map(({ report }) => report);
    throw new InitError('unreachable', describeLoss(seen, best, reports, this.#replaces));
  }
}

function describeLoss(lost: SeenLog, best: SeenLog, reports: readonly Report[], replaces: string): string {
  const address = addressOf(lost.report.client);
  const responds = reports.some(({ client }) => client === lost.report.client);
  const cause = responds
    ? `${address} responds, but that log is missing or damaged there now`
    : `${address} has stopped responding`;
  const remedy = responds
    ? "check that instance's disk, restart it with the data that it had"
    : 'start that instance with its data directory, wait until it responds to lockd status';
  // The next run accepts the log of an earlier cluster only if an instance relates that cluster to the named one.
  const earlier = reports.some(({ cluster }) => cluster?.id === replaces) ? null : best.report.cluster;
  const flag = earlier === null || best.report.isRemembered === true ? '' : `, and with --replaces ${earlier.id}`;
  const loss =
    best.index === 0
      ? 'no other log has survived, so all `once` records will be lost'
      : `that will use ${nameOfLog(best.report, best.leftMs)}, and \`once\` jobs that were completed after its entry ${best.index} may run again`;
  return `no cluster was created, because the best log is no longer available: ${nameOfLog(lost.report, lost.leftMs)}, up to entry ${lost.index}. ${cause}. To recover from that log, ${remedy}, and run the command again. Only if it is gone for good, run the command again without it${flag}: ${loss}`;
}
