import type { ClientParts } from '../api/acquiring.ts';
import { countKey } from '../api/count-key.ts';
import { HeldLock } from '../api/held-lock.ts';
import { LOCK } from '../api/results.ts';
import { countAsHandled } from '../errors/deferred.ts';
import { canonicalName, LIMITS, type NameInfo, pauseNameOf } from '../protocol/index.ts';
import type { Limits } from './limiter-options.ts';
import type { Quota } from './quota.ts';

/** For how long one read serves all calls of a limiter. */
const READ_SHARED_MS = 100;
const ANNOUNCED_MS = 60_000;
/** A read has no more keys of a latch. */
const MAX_ANNOUNCED = 20;

/** What the instances of a limiter have told each other. */
export interface Notice {
  /** The rest of the pause, or 0. */
  readonly pausedMs: number;
  /** The `announcementOf` the named rates that instances have used lately. */
  readonly announced: readonly string[];
}

/**
 * Reads and writes `NAME/lockd:pause`. Each of its reserved permits is a pause, so the one that ends last applies. Its
 * latch has the numbers of the named rates: a semaphore alone cannot apply the smallest, if its permits are shares.
 */
export class Notices {
  readonly #parts: ClientParts;
  /** By the limiter's name. */
  readonly #latest = new Map<string, { readonly notice: Promise<Notice>; readonly untilMs: number }>();
  /** The pending reads of rates, by their `wireName`. */
  readonly #rates = new Map<string, Promise<NameInfo>>();
  readonly #announcing = new Set<string>();

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  read(name: string): Promise<Notice> {
    const { core, names } = this.#parts;
    const known = this.#latest.get(name);
    const nowMs = core.timers.now().monotonicMs;
    if (known !== undefined && nowMs < known.untilMs) return known.notice;
    const read = core.calls.read('inspect', [names.wire(pauseNameOf(name))]) as Promise<NameInfo>;
    const notice = read.then(noticeOf);
    core.timers.lastingAlarmIn(READ_SHARED_MS, this.#share(name, notice, nowMs + READ_SHARED_MS), false);
    return notice;
  }

  /** The calls that time out together share one read. */
  readRate({ wireName }: Quota): Promise<NameInfo> {
    const read = (): Promise<NameInfo> =>
      (this.#parts.core.calls.read('inspect', [wireName]) as Promise<NameInfo>).finally(() =>
        this.#rates.delete(wireName),
      );
    const state = this.#rates.get(wireName) ?? read();
    this.#rates.set(wireName, state);
    return state;
  }

  /** Whether this client is writing a pause. */
  isPausing(name: string): boolean {
    return this.#latest.get(name)?.untilMs === Number.POSITIVE_INFINITY;
  }

  /** Returns a function that ends the sharing. */
  #share(name: string, notice: Promise<Notice>, untilMs: number): () => void {
    countAsHandled(notice);
    this.#latest.set(name, { notice, untilMs });
    return () => void (this.#latest.get(name)?.notice === notice && this.#latest.delete(name));
  }

  async pause(name: string, ms: number): Promise<void> {
    const { core, acquiring } = this.#parts;
    const options = { wait: 0, timeout: core.requestTimeoutMs, minHold: `${ms}ms`, background: true } as const;
    const extra = { permits: LIMITS.maxPermits, confirms: false };
    // This client's calls stop at once, without a read that could overtake the write.
    const forget = this.#share(name, Promise.resolve({ pausedMs: ms, announced: [] }), Number.POSITIVE_INFINITY);
    try {
      const permit = await acquiring.acquire('limiter.pause', LOCK, pauseNameOf(name), options, extra, {
        shownName: name,
      });
      await HeldLock.dispose(permit as HeldLock);
    } finally {
      forget();
    }
  }

  /** Adds the rates that the notice lacks. A failure only delays that until the next round. */
  announce(name: string, { quotas }: Limits, { announced }: Notice): void {
    const { core } = this.#parts;
    for (const quota of quotas) {
      const text = announcementOf(quota);
      if (text === undefined || announced.includes(text) || this.#announcing.has(quota.id)) continue;
      const forget = (): void => void this.#announcing.delete(quota.id);
      const forgetLater = (): void => void core.timers.lastingAlarmIn(READ_SHARED_MS, forget, false);
      this.#announcing.add(quota.id);
      countKey(this.#parts, pauseNameOf(name), text, ANNOUNCED_MS).then(forgetLater, forgetLater);
    }
  }
}

function noticeOf({ holderCount, reservations = [], latch }: NameInfo): Notice {
  // A pause that is just being written has a holder, and its length is not visible yet.
  const rests = [holderCount > 0 ? READ_SHARED_MS : 0, ...reservations.map(({ restMs }) => Math.max(1, restMs))];
  return { pausedMs: Math.max(...rests), announced: latch?.keys ?? [] };
}

function announcementOf({ count, key }: Quota): string | undefined {
  return key === undefined ? undefined : `${count}/${canonicalName(key)}`;
}

/** Returns the quotas with the smallest numbers that instances use, apart from those that `setLimits` has replaced. */
export function quotasInForce({ quotas, replaced }: Limits, notice: Notice | undefined): readonly Quota[] {
  return quotas.map((quota) => {
    if (notice === undefined || quota.key === undefined || quota.count <= LIMITS.maxRatePermits) return quota;
    const ending = `/${canonicalName(quota.key)}`;
    const others = notice.announced.filter((text) => text.endsWith(ending) && !replaced.includes(text));
    const smallest = Math.min(...others.map((text) => Number.parseInt(text, 10)));
    return smallest >= 1 && smallest < quota.count ? quota.withCount(smallest) : quota;
  });
}

/** Returns the announcements that no longer bind a limiter after `setLimits`. They stay in the latch for a while. */
export function replacedBy({ quotas }: Limits, before: Limits): readonly string[] {
  const current = quotas.map(announcementOf);
  const earlier = new Set([...before.replaced, ...before.quotas.flatMap((quota) => announcementOf(quota) ?? [])]);
  return [...earlier].filter((text) => !current.includes(text)).slice(-MAX_ANNOUNCED);
}
