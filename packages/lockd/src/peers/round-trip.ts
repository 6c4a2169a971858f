import { Latency } from '../metrics/latency.ts';
import type { Histogram } from '../metrics/registry.ts';
import type { Stamp } from './peer-codec.ts';

const STAMP_INTERVAL_MS = 250;

/**
 * Measures the round trip over one link, without frames of its own. Each side adds a stamp to some of its frames. The
 * stamp returns the other side's last one, and states for how long it was held. The two clocks need not agree.
 */
export class RoundTripMeter {
  readonly #latency: Latency;
  #stampedMs = Number.NEGATIVE_INFINITY;
  /** `sentUs` of the peer's last stamp, or 0 if it was returned already. */
  #echoUs = 0;
  #receivedMs = 0;

  constructor(histogram: Histogram) {
    this.#latency = new Latency(histogram);
  }

  /** Null until the peer has returned a stamp. */
  get recentMs(): number | null {
    return this.#latency.recentMs;
  }

  /** Returns the stamp for a frame that leaves now, if one is due. */
  stamp(nowMs: number): Stamp | undefined {
    if (nowMs - this.#stampedMs < STAMP_INTERVAL_MS) return undefined;
    this.#stampedMs = nowMs;
    const echoUs = this.#echoUs;
    this.#echoUs = 0;
    const heldUs = echoUs === 0 ? 0 : microseconds(nowMs - this.#receivedMs);
    return { sentUs: microseconds(nowMs), echoUs, heldUs };
  }

  onStamp({ sentUs, echoUs, heldUs }: Stamp, nowMs: number): void {
    this.#echoUs = sentUs;
    this.#receivedMs = nowMs;
    // The difference is slightly negative if the peer's clock is fast.
    if (echoUs > 0) this.#latency.record(Math.max(0, nowMs - (echoUs + heldUs) / 1000), nowMs);
  }
}

/** Frames have only unsigned integers. */
function microseconds(ms: number): number {
  return Math.max(0, Math.round(ms * 1000));
}
