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

/**
 * Returns the period of a rate whose permits have this `minHold`: the inverse of `RateLimit.minHoldMs`. Two periods near
 * 30 s can have the same one, and this returns the shorter.
 */
export function periodOfMinHold(minHoldMs: number): number {
  // Each renewal of permits adds a millisecond.
  const rounded = (ms: number): number => (ms < 1000 ? Math.floor(ms + 0.001) : 100 * Math.round(ms / 100));
  const restMs = minHoldMs - 1000;
  const brief = rounded(restMs / 1.1);
  return brief <= 30_000 ? brief : rounded(Math.max(restMs / 1.05, restMs - 5000));
}

/** The calls of one limiter that wait in a client, when it sends a request. */
export interface BacklogSummary {
  readonly count: number;
  /** For how long the oldest has waited. */
  readonly waitedMs: number;
}

export function backlogMark({ count, waitedMs }: BacklogSummary): string {
  return `${count}/${Math.floor(waitedMs)}ms`;
}

/** The inverse of `backlogMark`. */
export function backlogOfMark(mark: string | undefined): BacklogSummary | undefined {
  const parsed = rateOfMark(mark ?? '');
  return parsed && { count: parsed.count, waitedMs: parsed.perMs };
}

export interface LimitsSummary {
  readonly concurrency: number;
  /** `key` is the name in `rates`. */
  readonly rates: readonly (Rate & { readonly key: string | undefined })[];
}

/** Returns text like `5//40/1000ms/tokens/9000/60000ms`. A key has no slash, and is never empty. */
export function limitsMark({ concurrency, rates }: LimitsSummary): string {
  return `${concurrency}${rates.map((rate) => `/${rate.key ?? ''}/${rateMark(rate)}`).join('')}`;
}

/** The inverse of `limitsMark`. */
export function limitsOfMark(mark: string): LimitsSummary | undefined {
  if (!/^\d+(?:\/|$)/.test(mark)) return undefined;
  const rates = Array.from(mark.matchAll(/\/([^/]*)\/(\d+)\/(\d+)ms/g), ([, key, count, perMs]) => ({
    key: key || undefined,
    count: Number(count),
    perMs: Number(perMs),
  }));
  return { concurrency: Number.parseInt(mark, 10), rates };
}
