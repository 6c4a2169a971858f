import type { ClientParts } from '../api/acquiring.ts';
import { HeldLock } from '../api/held-lock.ts';
import { LOCK } from '../api/results.ts';
import { countAsHandled } from '../errors/deferred.ts';
import {
  LIMITER_METADATA,
  LIMITS,
  type LimitsSummary,
  limitsMark,
  type NameInfo,
  pauseNameOf,
} from '../protocol/index.ts';

/** How long a read of a limiter's pause is cached, so that the limiter's calls can share one read. */
const CACHE_MS = 100;

/**
 * Reads and writes the pauses of limiters. To write a pause, the client acquires a permit of `NAME/lockd:pause`, with
 * the pause's length as the `minHold`. The client releases the permit at once, which leaves a reservation. The limiter
 * is paused while the semaphore has a reservation.
 */
export class Pauses {
  readonly #parts: ClientParts;
  /** The cached result of `restMs` for each limiter's name. `untilMs` is Infinity while this client writes a pause. */
  readonly #cache = new Map<string, { readonly restMs: Promise<number>; readonly untilMs: number }>();

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  /** Resolves with the time until the limiter's last pause ends, or with 0 if the limiter is not paused. */
  restMs(name: string): Promise<number> {
    const { core, names } = this.#parts;
    const cached = this.#cache.get(name);
    const nowMs = core.timers.now().monotonicMs;
    if (cached !== undefined && nowMs < cached.untilMs) return cached.restMs;
    const read = core.calls.read('inspect', [names.wire(pauseNameOf(name))]) as Promise<NameInfo>;
    const restMs = read.then(restOfPauseMs);
    core.timers.lastingAlarmIn(CACHE_MS, this.#store(name, restMs, nowMs + CACHE_MS), false);
    return restMs;
  }

  /** Whether this client has sent a pause of the limiter, and is still waiting for the cluster to store the pause. */
  isWriting(name: string): boolean {
    return this.#cache.get(name)?.untilMs === Number.POSITIVE_INFINITY;
  }

  async write(name: string, ms: number, limits: LimitsSummary): Promise<void> {
    const { core, acquiring } = this.#parts;
    // The limits are for operators: during a pause, this may be the limiter's only permit. The cluster keeps the metadata
    // of a reservation only if it has the field `by`.
    const metadata = { by: 'limiter.pause', [LIMITER_METADATA.limits]: limitsMark(limits) };
    const options = {
      wait: 0,
      metadata,
      timeout: core.requestTimeoutMs,
      minHold: `${ms}ms`,
      background: true,
    } as const;
    const extra = { permits: LIMITS.maxPermits, confirms: false };
    // Cache the pause, so that this client's calls stop at once. A read from the cluster could miss the pause, because
    // the cluster may not have stored it yet.
    const evict = this.#store(name, Promise.resolve(ms), Number.POSITIVE_INFINITY);
    try {
      const permit = await acquiring.acquire('limiter.pause', LOCK, pauseNameOf(name), options, extra, {
        shownName: name,
      });
      await HeldLock.dispose(permit as HeldLock);
    } finally {
      evict();
    }
  }

  /** Caches a result of `restMs`. Returns a function that evicts the result, unless a later result has replaced it. */
  #store(name: string, restMs: Promise<number>, untilMs: number): () => void {
    countAsHandled(restMs);
    this.#cache.set(name, { restMs, untilMs });
    return () => void (this.#cache.get(name)?.restMs === restMs && this.#cache.delete(name));
  }
}

function restOfPauseMs({ holderCount, reservations = [] }: NameInfo): number {
  // A holder is a pause whose permit is not released yet, so `inspect` does not show the pause's length. Assume
  // `CACHE_MS`, which keeps the limiter paused until the cached read expires and a new read can show the length.
  return Math.max(holderCount > 0 ? CACHE_MS : 0, ...reservations.map(({ restMs }) => Math.max(1, restMs)));
}
