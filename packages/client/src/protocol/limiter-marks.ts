/** How the locks of a limiter are named and marked, so that nodes and tools can tell them from other semaphores. */

/** At most `count` is spent in any period of `perMs`. */
export interface Rate {
  readonly count: number;
  readonly perMs: number;
}

export const LIMITER_METADATA = {
  /** On the permit under which a call runs. The value is the `rateMark` of the option `rate`. */
  call: 'lockd.limiter',
  /** On the permits that stand for recent starts, with their `rateMark`. Their expiry is no loss, as no work runs. */
  start: 'lockd.rate',
} as const;

/** Returns the name of the semaphore with a limiter's recent starts. `key` names one of its `rates`. */
export function rateNameOf(name: string, key?: string): string {
  return key === undefined ? `${name}/rate` : `${name}/rate/${key}`;
}

/** Returns the name of the semaphore whose permits are a limiter's pauses. */
export function pauseNameOf(name: string): string {
  return `${name}/lockd:pause`;
}

/** The inverse of `rateNameOf` and `pauseNameOf`. Other locks can have the name of a rate too. */
export function parseLimiterName(
  name: string,
): { readonly limiter: string; readonly isPause: boolean; readonly key: string | undefined } | undefined {
  const [, limiter, pause, key] = /^(.+?)\/(?:(lockd:pause)|rate(?:\/([^/]+))?)$/s.exec(name) ?? [];
  return limiter === undefined ? undefined : { limiter, isPause: pause !== undefined, key };
}

export function rateMark(rate: Rate | undefined): string {
  return rate === undefined ? 'concurrency' : `${rate.count}/${rate.perMs}ms`;
}

/** The inverse of `rateMark`. */
export function rateOfMark(mark: string): Rate | undefined {
  const [, count, perMs] = /^(\d+)\/(\d+)ms$/.exec(mark) ?? [];
  return count === undefined ? undefined : { count: Number(count), perMs: Number(perMs) };
}
