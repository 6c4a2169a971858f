import type { Random } from '@lockd/client';
import { FakeClock } from '../../../lockd/test/support/fake-clock.ts';

/** A seeded, deterministic `Random`. */
export function fixedRandom(seed = 1): Random {
  let state = seed;
  const next = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 4294967296;
  };
  return {
    next,
    secret: () =>
      Array.from({ length: 4 }, () =>
        Math.floor(next() * 4294967296)
          .toString(16)
          .padStart(8, '0'),
      ).join(''),
  };
}

/**
 * A simulated event loop and network for clients and nodes. Each iteration runs microtasks, then `endOfTurn` callbacks,
 * then delivers frames.
 */
export class World {
  /** The clock that all clients use. */
  readonly clock = new FakeClock(1000, 1_700_000_000_000);
  /** Nodes have their own clocks, so freezing or suspending the clients' clock does not affect them. */
  readonly clusters: { readonly waitMs: number; advance(ms: number): void }[] = [];
  readonly wire: (() => void)[] = [];
  /** The one-way network delay. With 0, a message is delivered in the next event loop iteration. */
  delayMs = 0;

  post(deliver: () => void): void {
    if (this.delayMs === 0) this.wire.push(deliver);
    else this.clock.after(this.delayMs, deliver);
  }

  async settle(): Promise<void> {
    for (let turn = 0; turn < 10_000; turn++) {
      // Wait for a real event loop iteration, so that all pending microtasks have run.
      await new Promise((resolve) => setImmediate(resolve));
      const turns = this.clock.turns.splice(0);
      for (const callback of turns) callback();
      if (turns.length > 0) continue;
      const deliveries = this.wire.splice(0);
      for (const deliver of deliveries) deliver();
      if (deliveries.length === 0) return;
    }
    throw new Error('the world does not come to rest');
  }

  /** Advances virtual time by `ms`, and runs each timer and its effects in order. */
  async advance(ms: number): Promise<void> {
    await this.settle();
    for (let leftMs = ms, isOver = false; !isOver;) {
      const waitMs = Math.min(this.clock.waitMs, ...this.clusters.map((cluster) => cluster.waitMs));
      const stepMs = Math.min(waitMs, leftMs);
      leftMs -= stepMs;
      isOver = waitMs > stepMs;
      this.clock.freeze(stepMs);
      for (const cluster of this.clusters) cluster.advance(stepMs);
      this.clock.takeTimer(this.clock.nowMs())?.callback();
      await this.settle();
    }
  }
}
