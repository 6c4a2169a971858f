import type { RecoverySource } from '../../../backup/recovery-source.ts';
import type { Clock } from '../../../support/clock.ts';
import type { Logger } from '../../../support/log.ts';
import { byRecency, type ClusterRecord, type LogEnd } from '../../discovery/protocol.ts';

/** Stores the directory of the last member that has left. All methods may reject. */
export interface LeftStore {
  /** Moves the member's directory here, in place of an earlier one. */
  keep(): Promise<void>;
  /** Resolves to undefined if there is no directory. `leftAtMs` is in Unix milliseconds. */
  read(): Promise<{ readonly cluster: ClusterRecord; readonly leftAtMs: number } | undefined>;
  readLog(): Promise<RecoverySource | undefined>;
  discard(): Promise<void>;
}

/** A log from which a cluster can be recovered. */
export interface SurvivingLog extends LogEnd {
  readonly table: RecoverySource['table'];
}

/** The logs of one instance. `leftProblem` is why `member.left` was skipped. */
export interface SurvivingLogs {
  readonly logs: readonly SurvivingLog[];
  readonly leftProblem?: string | undefined;
}

/**
 * The log that an instance had when it left its cluster, in `member.left`. No node runs on it: it is only a source for
 * `lockd init --replaces`. A stale log revives released keyed locks, so it is deleted once it is not needed.
 */
export class LeftLog {
  readonly #store: LeftStore;
  readonly #node: { readonly clock: Pick<Clock, 'wallMs'>; readonly log: Logger };
  #mayExist = true;

  constructor(store: LeftStore, node: { readonly clock: Pick<Clock, 'wallMs'>; readonly log: Logger }) {
    this.#store = store;
    this.#node = node;
  }

  /**
   * Takes the directory of the stopped member, whose log ends at `end`. Resolves to false if it does not: a member that
   * leaves before it has caught up must not replace a better log.
   */
  async keep(end: LogEnd): Promise<boolean> {
    const { logs } = await this.read(end.cluster.id);
    if (end.index === 0 || logs.some((earlier) => byRecency(earlier, end) < 0)) return false;
    this.#mayExist = true;
    await this.#store.keep();
    return true;
  }

  /** Replays the log if it belongs to this cluster. Never rejects. */
  async read(clusterId: unknown): Promise<SurvivingLogs> {
    try {
      const record = await this.#store.read();
      if (record === undefined || record.cluster.id !== clusterId) return { logs: [] };
      const log = await this.#store.readLog();
      if (log === undefined) return { logs: [], leftProblem: 'it has no log' };
      const leftMs = Math.max(0, Math.round(this.#node.clock.wallMs() - record.leftAtMs));
      return { logs: [{ cluster: record.cluster, term: log.term, index: log.index, table: log.table, leftMs }] };
    } catch (error) {
      return { logs: [], leftProblem: (error as Error).message };
    }
  }

  /** False once `discard` has been called, until the next `keep`. */
  get mayExist(): boolean {
    return this.#mayExist;
  }

  /** Deletes the log. `warning` is logged if there was one. Never rejects. */
  async discard(warning: string | undefined): Promise<void> {
    const { log } = this.#node;
    this.#mayExist = false;
    if (warning !== undefined && (await this.#store.read().catch(() => undefined)) !== undefined)
      log.warn('deleting member.left', { reason: warning });
    await this.#store.discard().catch((error: unknown) => {
      log.warn('member.left cannot be deleted', { reason: (error as Error).message });
    });
  }
}
