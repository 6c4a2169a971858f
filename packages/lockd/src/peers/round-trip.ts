import { Latency } from '../metrics/latency.ts';
import type { Histogram } from '../metrics/registry.ts';
import type { Stamp } from './peer-codec.ts';

const STAMP_INTERVAL_MS = 250;

/**
 * Measures the round-trip time of one peer connection without extra frames. Each side adds a timestamp to some of its
 * frames, and echoes the other side's last timestamp with the delay since it arrived. The two clocks need not agree.
 */
export class RoundTripMeter {
  readonly #latency: Latency;
  #stampedMs = Number.NEGATIVE_INFINITY;
  /** The peer's last timestamp (`sentUs`), or 0 if it has been echoed already. */
  #echoUs = 0;
  #receivedMs = 0;

  constructor(histogram: Histogram) {
    this.#latency = new Latency(histogram);
  }

  /** The recent round-trip time in milliseconds. Null until the peer has echoed a timestamp. */
  get recentMs(): number | null {
    return this.#latency.recentMs;
  }

  /**
   * Returns the timestamps to add to a frame that is sent now, or undefined if the last ones were sent too recently.
   */
  stamp(nowMs: number): Stamp | undefined {
    if (nowMs - this.#stampedMs < STAMP_INTERVAL_MS) return undefined;
    this.#stampedMs = nowMs;
    const echoUs = this.#echoUs;
    this.#echoUs = 0;
    const heldUs = echoUs === 0 ? 0 : microseconds(nowMs - this.#receivedMs);
    return { sentUs: microseconds(nowMs), echoUs, heldUs };
  }

  /** Makes the next frame carry timestamps, however recent the last ones are. */
  stampSoon(): void {
    this.#stampedMs = Number.NEGATIVE_INFINITY;
  }

  onStamp({ sentUs, echoUs, heldUs }: Stamp, nowMs: number): void {
    this.#echoUs = sentUs;
    this.#receivedMs = nowMs;
    // The difference is slightly negative if the peer's clock is fast.
    if (echoUs > 0) this.#latency.record(Math.max(0, nowMs - (echoUs + heldUs) / 1000), nowMs);
  }
}

/** Converts milliseconds to whole, non-negative microseconds, because peer frames accept only unsigned integers. */
function microseconds(ms: number): number {
  return Math.max(0, Math.round(ms * 1000));
}
