import { groupBy } from '../group-by.ts';
import type { HistoryLine } from '../history/history-line.ts';

/**
 * The lines that may have ended each owner's grant of one name, by owner. These are releases, answered or not, and
 * `expire` lines.
 */
export type Endings = ReadonlyMap<string, readonly HistoryLine[]>;

export function endingsOf(ofKey: readonly HistoryLine[]): Endings {
  return groupBy(
    ofKey.filter(
      ({ op, owner, result }) => owner !== null && (op === 'expire' || (op === 'release' && result !== 'fail')),
    ),
    ({ owner }) => owner as string,
  );
}

/** The earliest instant at which the grant can have ended. */
export function mayEndNs(owner: string, endings: Endings): number {
  return Math.min(...(endings.get(owner) ?? []).map(({ call }) => call));
}

/**
 * The lines that show how these grants ended. A counterexample needs them, because otherwise the holds appear to
 * continue.
 */
export function pendingNotifications(owners: readonly string[], endings: Endings): readonly HistoryLine[] {
  return owners.flatMap((owner) => {
    const lines = endings.get(owner) ?? [];
    const releases = lines.filter(({ op }) => op === 'release');
    return releases.length > 0 ? releases : lines;
  });
}
