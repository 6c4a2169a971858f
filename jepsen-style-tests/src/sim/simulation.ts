/**
 * Limits with which shrinking omits parts of a simulated run. The remaining parts draw the same random numbers as in
 * the full run, so that the failure can recur.
 */
export interface Limits {
  /** The names of the only faults that may be injected. `undefined`: all that the seed draws. */
  readonly only?: readonly string[] | undefined;
  /** Simulated time at which the faults end at the latest. */
  readonly untilMs?: number | undefined;
  /** The longest time between two injected faults. The rest of a longer pause is skipped. */
  readonly gapMs?: number | undefined;
  /** The highest number of clients. */
  readonly clients?: number | undefined;
  /**
   * The sources of background noise, such as message loss, to disable (`--calm`). `SimulationResult.noise` has the
   * names.
   */
  readonly calm?: readonly string[] | undefined;
}

/**
 * The available simulations (`--world`). `raft` runs only Raft, with all disk and membership faults. `service` runs
 * whole nodes and SDK clients, and adds faults of clocks, processes and links. `embedded` runs embedded instances that
 * are deployed, scaled and crashed. `kubernetes` runs such instances against a model of Kubernetes, without a human
 * operator. `lives` runs the manual's procedures on a quiet standalone cluster. The last three run only on request.
 */
export const WORLDS = ['raft', 'service', 'embedded', 'kubernetes', 'lives'] as const;
export type WorldName = (typeof WORLDS)[number];

/** Describes a run. The same request gives the same run, event by event. */
export interface SimulationRequest {
  readonly seed: number;
  /** The simulation to run. Default: raft. */
  readonly world?: WorldName | undefined;
  /** How many initial members there are. Default: drawn from the seed. */
  readonly nodes?: number | undefined;
  /** The kinds of faults to draw. Default: those that the seed chooses. */
  readonly faults?: readonly string[] | undefined;
  readonly limits?: Limits | undefined;
}

/** A fault that was injected in a run. Its name stays the same when shrinking removes other parts of the run. */
export interface InjectedFault {
  readonly name: string;
  readonly what: string;
  /** The simulated time at which the fault happened. */
  readonly atUs: number;
}

export interface Failure {
  readonly promise: string;
  /**
   * Whether a check found the failure. Otherwise it is an error of the code or of the simulator, and `stack` shows
   * where.
   */
  readonly isViolation: boolean;
  readonly message: string;
  readonly stack: string;
  /** The last events in words, the oldest first. */
  readonly events: readonly string[];
}

export interface SimulationResult {
  readonly seed: number;
  readonly nodes: number;
  readonly clients: number;
  readonly steps: number;
  readonly events: number;
  readonly simulatedMs: number;
  /** Simulated time at which the faults ended. `undefined` if the run failed before. */
  readonly faultsEndedMs: number | undefined;
  readonly traceHash: string;
  readonly counts: Readonly<Record<string, number>>;
  /** The faults that happened, in order. */
  readonly injectedFaults: readonly InjectedFault[];
  /** The sources of background noise that were active in this run. */
  readonly noise: readonly string[];
  readonly failure: Failure | undefined;
}

/**
 * Receives each trace event as it happens: the whole line, the node or client that acted, and its action without
 * details.
 */
export type Print = (line: string, who: string, what: string) => void;

/** Runs one simulation with one seed. */
export type Simulate = (request: SimulationRequest, print?: Print) => Promise<SimulationResult>;
