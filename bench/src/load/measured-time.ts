import { pause } from '../processes/children.ts';

/** Called when the measurement starts and when it ends, so that the listener can read the CPU time at both points. */
export type PhaseListener = (phase: 'measuring' | 'measured') => void;

/** Tracks the phases of a workload: the warm-up, the measurement, and the end. */
export class MeasuredTime {
  /** True after the warm-up, until the measurement ends. */
  isMeasuring = false;
  /** True after the measurement. Workers then finish their current operation and stop. */
  isOver = false;

  /**
   * Waits through the warm-up and then the measurement, and resolves to the measurement's length in seconds. `elapse`
   * does the waiting for each phase, and may generate load meanwhile.
   */
  async pass(
    timing: { readonly warmUpMs: number; readonly measureMs: number },
    onPhase: PhaseListener,
    elapse: (durationMs: number) => Promise<unknown> = pause,
  ): Promise<number> {
    await elapse(timing.warmUpMs);
    onPhase('measuring');
    this.isMeasuring = true;
    const begun = performance.now();
    await elapse(timing.measureMs);
    this.isMeasuring = false;
    const seconds = (performance.now() - begun) / 1000;
    onPhase('measured');
    this.isOver = true;
    return seconds;
  }
}
