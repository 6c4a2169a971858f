/** How the locks of a limiter are named and marked, so that nodes and tools can tell them from other semaphores. */

/** At most `count` calls start in any period of `perMs`. */
export interface Rate {
  readonly count: number;
  readonly perMs: number;
}

export const LIMITER_METADATA = {
  /** On the permit under which a call runs. The value is from `rateMark`. */
  call: 'lockd.limiter',
  /** On the permit that stands for a recent start. No work runs under it, so its expiry is no loss. */
  start: 'lockd.rate',
} as const;

/** Returns the name of the semaphore whose permits are the recent starts of the limiter `name`. */
export function rateNameOf(name: string): string {
  return `${name}/rate`;
}

export function rateMark(rate: Rate | undefined): string {
  return rate === undefined ? 'concurrency' : `${rate.count}/${rate.perMs}ms`;
}

/** The inverse of `rateMark`. */
export function rateOfMark(mark: string): Rate | undefined {
  const [, count, perMs] = /^(\d+)\/(\d+)ms$/.exec(mark) ?? [];
  return count === undefined ? undefined : { count: Number(count), perMs: Number(perMs) };
}
