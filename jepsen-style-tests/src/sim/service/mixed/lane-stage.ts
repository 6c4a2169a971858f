import * as fc from 'fast-check';
import type { Belief } from '../belief.ts';
import { type CALLS, runSteps } from './calls.ts';
import { steps } from './generator.ts';
import type { LatchBook } from './latch-book.ts';
import type { MixedLane } from './mixed-lane.ts';
import type { Step } from './program.ts';
import { refusalOf } from './refusals.ts';
import type { Actor, Grant, Scope, Stage, Witness } from './scope.ts';

/** The calls that the simulator's model of the log (`truth.ts`) can check. */
const JUDGED: readonly (keyof typeof CALLS)[] = [
  'withLock',
  'acquire',
  'tryLock',
  'withAll',
  'acquireAll',
  'withPermit',
  'acquirePermit',
  'reenter',
  'nest',
  'release',
  'upgrade',
  'downgrade',
  'extend',
  'follow',
  'throw',
  'parallel',
  'unreserve',
  'setLimit',
  'countDown',
  'awaitLatch',
];
/** After this many generated steps, a new seed selects another subset of calls and options. */
const STEPS_PER_SEED = 4;
/**
 * In the simulator, most sleeps of generated steps are divided by this factor, so that locks change hands often during
 * each fault.
 */
const HASTE = 10;
const DEFAULT_WAIT_MS = 6000;

/**
 * Runs generated SDK steps in a simulated client, and registers the locks that they hold so that the simulator can
 * compare them with the Raft log.
 */
export class LaneStage implements Stage, Witness {
  readonly witness: Witness = this;
  readonly latches: LatchBook;
  readonly #lane: MixedLane;
  readonly #beliefs = new Map<Grant, Belief>();
  readonly #failures: unknown[] = [];
  #steps: Step[] = [];

  constructor(lane: MixedLane) {
    this.#lane = lane;
    this.latches = lane.around.latches;
  }

  /** Runs the next generated step, with all steps in its body. */
  async runNext(): Promise<void> {
    const { name, client, random } = this.#lane.around;
    if (this.#steps.length === 0) {
      const seed = random.between(0, 2 ** 30);
      this.#steps = await fc.sample<Step>(steps(seed, JUDGED), {
        seed,
        numRuns: STEPS_PER_SEED,
        plugins: [fc.unbiased()],
      });
    }
    const actor: Actor = { name, client, options: {}, isClosing: false };
    await this.#run({ stage: this, actor, grants: [], jobs: [], run: this.#run }, this.#steps.splice(0, 1));
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  /**
   * Runs generated steps in order, and starts none after the stop signal. Steps without a `wait` option get a short
   * one, so that the client can finish quickly at the end of the run.
   */
  readonly #run: Scope['run'] = async (scope, body = []) => {
    for (const step of body) {
      if (this.#lane.around.stop.aborted) return;
      const waits = 'workMs' in step && step.call !== 'tryLock';
      await runSteps(scope, [waits ? { ...step, options: { wait: DEFAULT_WAIT_MS, ...step.options } } : step]);
    }
  };

  nowMs(): number {
    return this.#lane.around.time.nowNs() / 1e6;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    const { time, random, stop } = this.#lane.around;
    return time.sleep(
      random.chance(0.1) ? ms : ms / HASTE,
      signal === undefined ? stop : AbortSignal.any([stop, signal]),
    );
  }

  spawn(work: Promise<void>): void {
    work.catch((error: unknown) => this.fail(error));
  }

  fail(error: unknown): void {
    this.#failures.push(error);
  }

  granted(grant: Grant): void {
    if (grant.lock !== undefined) this.#beliefs.set(grant, this.#lane.believe(grant.lock));
  }

  left(grant: Grant): void {
    const belief = this.#beliefs.get(grant);
    if (belief !== undefined) this.#lane.beliefs.delete(belief);
    this.#beliefs.delete(grant);
  }

  stepEnded(actor: Actor, step: Step, error?: unknown): void {
    this.#lane.around.counters.add(`mixed: ${refusalOf(actor, step, error)?.code ?? step.call}`);
  }
}
