import { LIMITS, type LockHistory, type PastHold } from '@lockd/client/protocol';
import { latestLosses } from '../../explain/loss-quota.ts';
import { clusterNowMs } from './cluster-time.ts';
import { connection } from './connection.ts';

const LIMIT = LIMITS.maxRowsPerReport;
/** How far a read reaches back before the previous one. It allows for nodes whose clocks differ. */
const OVERLAP_MS = 600_000;

export type Losses = Pick<LockHistory, 'holds' | 'isMore' | 'missingNodes'>;

export function lossKeyOf({ name, session, handle, token }: PastHold): string {
  return `${session}/${handle}/${token}/${name}`;
}

/**
 * Follows the latest losses that the credential may see. Only the first read covers the whole history, because that can
 * take every node through all its files.
 */
export class LossReader {
  #holds: readonly PastHold[] = [];
  #isMore = false;
  #since = 0;
  /** For each node that has not responded, the time from which its records are missing. */
  #missing: ReadonlyMap<string, number> = new Map();

  async read(): Promise<Losses> {
    const [since, missing, askedMs] = [this.#since, this.#missing, clusterNowMs()];
    let found = await this.#search(since);
    const gaps = found.nodes.flatMap((node) => missing.get(node) ?? []);
    if (gaps.length > 0) found = await this.#search(Math.min(...gaps));
    this.#missing = new Map(found.missingNodes.map((node) => [node, missing.get(node) ?? since]));
    this.#since = Math.max(0, Math.floor(askedMs - OVERLAP_MS));
    return { holds: this.#holds, isMore: this.#isMore, missingNodes: found.missingNodes };
  }

  async #search(since: number): Promise<LockHistory> {
    const found = await connection.request<LockHistory>((id) => [
      'search-history',
      id,
      '',
      since,
      null,
      LIMIT,
      true,
      true,
    ]);
    const holds = [...new Map([...this.#holds, ...found.holds].map((hold) => [lossKeyOf(hold), hold])).values()];
    this.#holds = latestLosses(
      holds.sort((a, b) => b.until - a.until),
      LIMIT,
    );
    this.#isMore ||= found.isMore || holds.length > LIMIT;
    return found;
  }
}
