import type { Measure } from './verdict.ts';

interface Price {
  /** The release that did better. Against any other, the rows must not get worse again. */
  readonly against: string;
  readonly rows: readonly string[];
  readonly measures: readonly Measure[];
  readonly reason: string;
}

/** The rows that may be worse. Each entry also belongs in the changelog. */
export const ACCEPTED: readonly Price[] = [
  {
    against: '0.8.0',
    rows: ['busy leader, follower crashes, 5'],
    measures: ['pauseMs'],
    reason: 'a stalled leader keeps its vote, because an election that meets a second stall costs every lock',
  },
];

/** Returns why the row may be worse in all of these measures, or undefined if it may not. */
export function reasonToAccept(release: string, row: string, worse: readonly Measure[]): string | undefined {
  return ACCEPTED.find(
    ({ against, rows, measures }) =>
      against === release && rows.includes(row) && worse.every((measure) => measures.includes(measure)),
  )?.reason;
}
