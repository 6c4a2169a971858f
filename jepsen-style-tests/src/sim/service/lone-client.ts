import { SimulatedProcess, type World } from '@lockd/raft/testing';
import type { Internet } from 'lockd/service';
import type { Counters } from '../world/counters.ts';
import type { OutcomeCheck } from './outcome-check.ts';

export interface LoneContext {
  readonly seed: number;
  readonly world: World;
  readonly counters: Counters;
  readonly internet: Internet;
  readonly ttlMs: number;
  readonly outcomes?: OutcomeCheck[];
}

/**
 * A client whose operations are not recorded in the history. It has one process, which no fault affects. At the end it
 * exits without closing its session.
 */
export abstract class LoneClient<Context extends LoneContext> {
  readonly host: string;
  protected readonly context: Context;
  #process: SimulatedProcess | undefined;
  #isFinished = false;

  constructor(host: string, context: Context) {
    this.host = host;
    this.context = context;
  }

  /** Whether the client has been started. */
  get hasStarted(): boolean {
    return this.#process !== undefined;
  }

  start(): void {
    const { world } = this.context;
    const process = new SimulatedProcess(this.host, world, { originMs: 0, ratePpm: 0 });
    this.#process = process;
    process.arrive(() => {
      world.touch();
      this.run(process).catch((error: unknown) => world.fail(error));
    });
  }

  /** Ends the client without closing its session. Its locks end with its connection, or by the TTL. */
  finish(): void {
    this.#isFinished = true;
    const process = this.#process;
    if (process === undefined) return;
    process.die();
    this.context.internet.ended(process, 'closed');
  }

  protected get isFinished(): boolean {
    return this.#isFinished;
  }

  /** Runs the client's workload until `isFinished` is true. */
  protected abstract run(process: SimulatedProcess): Promise<void>;
}
