import * as fc from 'fast-check';
import type { ChunkAcquire } from '../../src/limiter/chunk-acquire.ts';
import { PermitSet } from '../../src/limiter/permit-set.ts';
import { RateLimit } from '../../src/limiter/rate-limit.ts';
import type { Discard } from '../../src/locks/hold-operations.ts';

/** Named rates with one of these periods. Above 10,000, a permit is worth a fraction, or many units. */
export function namedRates(...periods: number[]): fc.Arbitrary<RateLimit> {
  const count = fc.oneof(...[100, 10_000, 100_000, 1e12].map((max) => fc.integer({ min: 1, max })));
  return fc
    .record({ count, perMs: fc.constantFrom(...periods) })
    .map((rate) => new RateLimit({ ...rate, key: 'tokens', wireName: 'model/rate/tokens', defaultCost: undefined }));
}

/** Thousandths of a rate, most of them few. */
export const shares: fc.Arbitrary<number> = fc.oneof(fc.nat(2), fc.nat(50), fc.nat(1000));

/** Returns a cost of at least 1, which is seldom a whole number of permits. */
export const costOf = (rate: RateLimit, share: number): number => Math.floor(((rate.count - 1) * share) / 1000) + 1;

export const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

interface Grant {
  readonly permits: number;
  readonly atMs: number;
  readonly endsMs: number;
  state: 'held' | 'release' | 'cancel';
}

/** Stands for a client's session and timers. It grants each acquire at once, and records what becomes of the grant. */
export class FakeSemaphore {
  nowMs = 0;
  readonly grants: Grant[] = [];
  readonly #alarms = new Set<{ readonly dueMs: number; readonly callback: () => void }>();
  #grantMs = 0;

  readonly timers = {
    now: () => ({ monotonicMs: this.nowMs, wallMs: this.nowMs }),
    lastingAlarmIn: (ms: number, callback: () => void) => {
      const alarm = { dueMs: this.nowMs + ms, callback };
      this.#alarms.add(alarm);
      return () => void this.#alarms.delete(alarm);
    },
  };

  readonly core = {
    timers: this.timers,
    acceptsOperations: true,
    flushSoon: () => {},
    session: {
      notBefore: () => ({ monotonicMs: this.#grantMs, wallMs: this.#grantMs }),
      submit: (acquire: ChunkAcquire) => {
        const { count, minHoldMs } = acquire.message(0, 0, 0).at(-1) as { count: number; minHoldMs: number };
        const atMs = this.#grantMs;
        acquire.seq = this.grants.push({ permits: count, atMs, endsMs: atMs + minHoldMs, state: 'held' });
        acquire.granted(0, null);
      },
      submitUrgent: (discard: Discard) => {
        const [state, , , , handle] = discard.message(0, 0, 0) as unknown as [Grant['state'], ...number[]];
        this.grants[handle! - 1]!.state = state;
      },
    },
  };

  /** Returns a set that was granted `ageMs` ago. */
  grant(rate: RateLimit, cost: number, ageMs = 0): PermitSet {
    const set = new PermitSet(this.core as never, rate, cost);
    this.#grantMs = this.nowMs - ageMs;
    void set.acquire(false, () => {});
    return set;
  }

  /** The number of permits that are taken at `atMs`, unless the client cancels more. */
  takenAt(atMs: number): number {
    return sum(this.grants.map(({ permits, endsMs, state }) => (state !== 'cancel' && endsMs > atMs ? permits : 0)));
  }

  get held(): readonly Grant[] {
    return this.grants.filter(({ state }) => state === 'held');
  }

  /** Runs the alarms that are due within `ms`, and calls `check` after each. */
  advance(ms: number, check: () => void): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const [next] = [...this.#alarms].filter(({ dueMs }) => dueMs <= untilMs).sort((a, b) => a.dueMs - b.dueMs);
      if (next === undefined) break;
      this.#alarms.delete(next);
      this.nowMs = next.dueMs;
      next.callback();
      check();
    }
    this.nowMs = untilMs;
  }
}
