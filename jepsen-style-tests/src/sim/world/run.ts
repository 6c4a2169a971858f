import { InvariantViolation } from '@lockd/raft';
import { World } from '@lockd/raft/testing';
import type { Failure, InjectedFault, Print, SimulationRequest, SimulationResult } from '../simulation.ts';
import { Counters } from './counters.ts';
import { Trace } from './trace.ts';
import { Violation } from './violation.ts';

/** The longest fault phase, in simulated time. */
export const CHAOS_US = 60_000_000;

/** The objects that every simulated run has: its scheduler, its event trace and its counters. */
export interface RunParts {
  readonly world: World;
  readonly trace: Trace;
  readonly counters: Counters;
}

/** The phases of one simulated run. */
export interface Run {
  /** The faults that have happened so far. It is always the same list, which grows. */
  readonly injectedFaults: readonly InjectedFault[];
  /** The fault phase: clients work while faults are injected. */
  chaos(untilUs: number): Promise<void>;
  /** Heals a quorum, and checks that the cluster recovers. Throws a Violation if a guarantee is violated. */
  conclude(): Promise<void>;
  /** Frees the memory of the run. */
  abandon(): void;
}

/** The size and background noise of a run, as its seed and limits determine them. */
export interface Drawing {
  readonly nodes: number;
  readonly clients: number;
  /** The sources of background noise that are active in this run. */
  readonly noise: readonly string[];
}

/** Runs one simulation. A failure is returned in the result instead of being thrown. */
export async function runOnce(
  { seed, limits = {} }: SimulationRequest,
  print: Print | undefined,
  { nodes, clients, noise }: Drawing,
  begin: (parts: RunParts) => Run,
): Promise<SimulationResult> {
  const world = new World();
  const trace = new Trace(print);
  const counters = new Counters();
  const onRejection = (reason: unknown): void => world.fail(reason);
  process.on('unhandledRejection', onRejection);
  let failure: Failure | undefined;
  let faultsEndedMs: number | undefined;
  let run: Run | undefined;
  try {
    run = begin({ world, trace, counters });
    await run.chaos(limits.untilMs === undefined ? CHAOS_US : Math.min(CHAOS_US, 1000 * limits.untilMs));
    faultsEndedMs = Math.floor(world.nowUs / 1000);
    await run.conclude();
  } catch (error) {
    failure = describe(error, trace);
  } finally {
    run?.abandon();
    trace.end();
    process.off('unhandledRejection', onRejection);
  }
  return {
    seed,
    nodes,
    clients,
    steps: world.steps,
    events: trace.count,
    simulatedMs: Math.floor(world.nowUs / 1000),
    faultsEndedMs,
    traceHash: trace.hash(),
    counts: counters.all(),
    injectedFaults: run?.injectedFaults ?? [],
    noise,
    failure,
  };
}

function describe(error: unknown, trace: Trace): Failure {
  const promise =
    error instanceof Violation
      ? error.promise
      : error instanceof InvariantViolation
        ? "the code's own invariant"
        : 'no unexpected error';
  const isViolation = error instanceof Violation;
  return {
    promise,
    isViolation,
    message: isViolation ? error.message : `${promise}: ${String(error)}`,
    stack: Error.isError(error) ? (error.stack ?? '') : '',
    events: trace.last(),
  };
}
