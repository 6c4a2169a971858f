/** The steps that `lockd init --from` adds to `lockd init`. */
import { originalName } from '@lockd/client/protocol';
import { pauseAfter, pauseCoverage } from '../../backup/pause.ts';
import type { RecoverySource } from '../../backup/recovery-source.ts';
import { oldSpaceMibFor } from '../../node/table-budget.ts';
import { isoTime } from '../../support/clock.ts';
import { counted } from '../../support/counted.ts';
import { ControlConnection, type Dialer } from './control-connection.ts';
import { shortList } from './discovery-result.ts';
import { InitError } from './init-error.ts';
import { addressOf, type LogSummary, type Report } from './protocol.ts';

export const RESTORE_GUIDE = 'docs/operate/recovery.md#restore-embedded-instances';
export const NO_RESTORE_IN_PODS =
  "with peers: 'kubernetes:…', a backup cannot be restored, because the pods create their cluster by themselves. To keep records beyond the loss of all pods, use a StatefulSet with volumes and peers: 'dns:NAME'";

const MIB = 1024 * 1024;
/** As Base64, a piece of this size fits a frame. */
const PIECE_BYTES = MIB;
/** The recommended heap leaves room for new jobs, which a nearly full table refuses. */
const HEADROOM = 1.25;

/** A backup file or the data directory of a stopped node, which has been read and verified. */
export interface Backup {
  readonly path: string;
  readonly source: RecoverySource;
  /** See `budgetForRecovery`. */
  readonly neededBytes: number;
}

/** Returns the lines that state what a restore keeps and loses. */
export function describeBackup({ path, source: { header, index, clusterId, table } }: Backup): string[] {
  const when = header === undefined ? '' : `, made at ${isoTime(header.madeMs)}`;
  return [
    `Restoring ${path}: entry ${index} of cluster ${clusterId ?? '(not known)'}${when}.`,
    `Kept: ${counted(table.counters().completions, 'record')} of \`once\` jobs and schedules. Held locks are lost, and jobs that were completed after that entry will run again.`,
  ];
}

/** Summarizes a backup as an instance summarizes its log. `givenMs` replaces the default pause. */
export function summaryOf({ source: { index, term, table } }: Backup, givenMs: number | undefined): LogSummary {
  const pauseMs = givenMs ?? pauseAfter(table);
  const withoutExpiry = table.namesWithoutExpiry().map(originalName);
  return { index, term, pauseMs, ...pauseCoverage(table, pauseMs), withoutExpiry };
}

/** Yields the snapshot of the backup's lock table in Base64. */
export function* piecesOf({ source: { table } }: Backup): Generator<string, void, void> {
  const snapshot = table.beginSnapshot();
  try {
    for (let block = snapshot.next(); block !== undefined; block = snapshot.next())
      for (let at = 0; at < block.length; at += PIECE_BYTES)
        yield Buffer.from(block.subarray(at, at + PIECE_BYTES)).toString('base64');
  } finally {
    snapshot.cancel();
  }
}

/** Returns why these instances have no room for a backup, if so. The smallest budget of any member limits a cluster. */
export function whyTooLarge(neededBytes: number, reports: readonly Report[]): string | undefined {
  const small = reports.flatMap(({ client, isLeaving, tableBudgetBytes = Number.POSITIVE_INFINITY }) =>
    isLeaving || tableBudgetBytes >= neededBytes
      ? []
      : `${addressOf(client)} has ${Math.floor(tableBudgetBytes / MIB)} MiB`,
  );
  if (small.length === 0) return undefined;
  return `the backup was not restored, because it needs ${Math.ceil(neededBytes / MIB)} MiB in the lock table of each instance, but ${shortList(small)}. Set --max-old-space-size=${oldSpaceMibFor(HEADROOM * neededBytes)} or more in NODE_OPTIONS on every machine, also on those that have not started yet. Then restart the running instances, and restore again`;
}

/**
 * Rejects if the backup names a member's address at which an instance with a cluster runs, and that instance is not
 * among the `reserved` ones. A drill is not affected, because it has another secret.
 */
export async function refuseBesideOldMembers(
  { source }: Backup,
  reserved: readonly Report[],
  dialer: Dialer,
): Promise<void> {
  const others = [...source.clientAddresses.values()].filter(
    (client) => client.startsWith('wss://') && !reserved.some((report) => report.client === client),
  );
  const ask = async (client: string): Promise<void> => {
    const connection = new ControlConnection(client, dialer);
    const report = await connection.report().catch(() => undefined);
    connection.close();
    if (report === undefined || report.cluster === null || reserved.some(({ id }) => id === report.id)) return;
    throw new InitError(
      'initialized',
      `${addressOf(client)} is a member in the backup, and still runs with cluster ${report.cluster.id}. Two clusters would grant the same locks, so stop all old instances first. For a drill, give the new instances another secret`,
    );
  };
  await Promise.all(others.map(ask));
}
