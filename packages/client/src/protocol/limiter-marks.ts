/** How the locks of a limiter are marked, so that nodes and tools can tell them from other semaphores. */

/** At most `count` is spent in any period of `perMs`. */
export interface Rate {
  readonly count: number;
  readonly perMs: number;
}

export function rateMark(rate: Rate | undefined): string {
  return rate === undefined ? 'concurrency' : `${rate.count}/${rate.perMs}ms`;
}

/** The inverse of `rateMark`. */
export function rateOfMark(mark: string): Rate | undefined {
  const [, count, perMs] = /^(\d+)\/(\d+)ms$/.exec(mark) ?? [];
  return count === undefined ? undefined : { count: Number(count), perMs: Number(perMs) };
}
