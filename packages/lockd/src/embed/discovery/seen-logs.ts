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
  const { index = 0, term = 0, left, firstIndex = (left ?? report).cluster?.firstIndex ?? 0 } = summary ?? {};
  return { firstIndex: index === 0 ? 0 : firstIndex, term, index };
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
      this.#unread.set(id, { report, firstIndex: cluster.firstIndex, index: log.lastIndex ?? log.index });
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
    throw new InitError('unreachable', describeLoss(seen, logs, this.#replaces));
  }
}

/** `logs` are those that are left, the best first. */
function describeLoss(lost: SeenLog, logs: readonly SeenLog[], replaces: string): string {
  const [best] = logs as [SeenLog];
  const address = addressOf(lost.report.client);
  const now = logs.find(({ report }) => report.client === lost.report.client);
  const beginning = `no cluster was created, because the best log is no longer available: ${nameOfLog(lost.report, lost.leftMs)}, up to entry ${lost.index}`;
  const loss =
    best.index === 0
      ? 'no other log has survived, so all `once` records will be lost'
      : `that will use ${nameOfLog(best.report, best.leftMs)}, and \`once\` jobs that were completed after its entry ${best.index} may run again`;
  // A log that has lost acknowledged entries counts as damaged, and has no index.
  if (now?.report.id === lost.report.id && now.index > 0 && (now.leftMs ?? lost.leftMs) === undefined)
    return `${beginning}. ${address} had not written its last entries to disk, so they cannot be recovered. To go on without them, run the command again: ${loss}`;
  const cause =
    now === undefined
      ? `${address} has stopped responding`
      : `${address} responds, but that log is missing or damaged there now`;
  const remedy =
    now === undefined
      ? 'start that instance with its data directory, wait until it responds to lockd status'
      : "check that instance's disk, restart it with the data that it had";
  // The next run accepts an earlier cluster only if an instance relates that cluster to the named one.
  const clusters = logs.flatMap(({ report }) => report.cluster ?? []);
  const [earlier] = clusters.some(({ id }) => id === replaces)
    ? []
    : clusters.sort((one, other) => other.firstIndex - one.firstIndex);
  const flag = earlier === undefined ? '' : `, and with --replaces ${earlier.id}`;
  return `${beginning}. ${cause}. To recover from that log, ${remedy}, and run the command again. Only if it is gone for good, run the command again without it${flag}: ${loss}`;
}
