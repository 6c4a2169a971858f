import type { Failure, Limits, SimulationRequest, SimulationResult } from './simulation.ts';

/** The result of shrinking a failure: a smaller simulated run that violates the same guarantee. */
export interface Shrunk {
  readonly request: SimulationRequest;
  readonly result: SimulationResult;
  /** How many runs were tried. */
  readonly runs: number;
  /** Whether nothing more can be removed from the run. False if shrinking ran out of time first. */
  readonly isMinimal: boolean;
}

/** Values of `gapMs` to try: the longest pause between two faults. */
const GAPS_MS = [100, 300, 1_000, 3_000];
/** Shorter lengths of the fault phase to try, in thousandths of its current length. */
const SHARES = [0, 125, 250, 500, 750, 900];
const FEWEST_NODES = 3;

/**
 * Shrinks a failing run by removing what it does not need to violate the same guarantee: faults, clients, nodes, time
 * and background noise. It treats the simulation as a black box: it changes the request, and checks whether `simulate`
 * still fails. `isOver` is called before each run.
 */
export async function shrink(
  simulate: (request: SimulationRequest) => Promise<SimulationResult>,
  request: SimulationRequest,
  failed: SimulationResult,
  isOver: () => boolean,
): Promise<Shrunk> {
  const search = new Search(simulate, request, failed, isOver);
  await search.run();
  return search.found();
}

class Search {
  readonly #simulate: (request: SimulationRequest) => Promise<SimulationResult>;
  readonly #isOver: () => boolean;
  readonly #kind: string;
  #request: SimulationRequest;
  #result: SimulationResult;
  #runs = 0;
  #isMinimal = false;

  constructor(
    simulate: (request: SimulationRequest) => Promise<SimulationResult>,
    request: SimulationRequest,
    failed: SimulationResult,
    isOver: () => boolean,
  ) {
    this.#simulate = simulate;
    this.#isOver = isOver;
    this.#kind = kindOf(failed.failure);
    this.#request = request;
    this.#result = failed;
  }

  found(): Shrunk {
    const { untilMs, ...limits } = this.#limits;
    // Drop the time limit for faults if the run failed before reaching it, because it then has no effect.
    const isBounded = this.#result.faultsEndedMs !== undefined && untilMs !== undefined;
    const request = { ...this.#request, limits: isBounded ? { ...limits, untilMs } : limits };
    return { request, result: this.#result, runs: this.#runs, isMinimal: this.#isMinimal };
  }

  /** Repeats all shrinking steps until none succeeds, because one removal may make another possible. */
  async run(): Promise<void> {
    await this.#lastFaults();
    let before: SimulationRequest | undefined;
    while (before !== this.#request && !this.#isOver()) {
      before = this.#request;
      // Remove noise, nodes and clients first, because that makes every later attempt faster.
      await this.#lessNoise();
      await this.#fewerNodes();
      await this.#fewerClients();
      await this.#fewerFaults();
      await this.#shorter();
    }
    this.#isMinimal = before === this.#request && !this.#isOver();
  }

  get #faultNames(): readonly string[] {
    return this.#result.injectedFaults.map(({ name }) => name);
  }

  /** Tries to keep only the last few faults, because a violation usually depends on those. */
  async #lastFaults(): Promise<void> {
    const names = this.#faultNames;
    for (let kept = 0; kept < names.length; kept = 2 * kept + 1)
      if (await this.#fails({ only: kept === 0 ? [] : names.slice(-kept) })) return;
  }

  /** Delta debugging: removes large parts of the list first, then smaller ones, down to single faults. */
  async #fewerFaults(): Promise<void> {
    let size = Math.max(1, this.#faultNames.length >> 1);
    for (;;) {
      let at = 0;
      while (at < this.#faultNames.length) {
        const names = this.#faultNames;
        const rest = [...names.slice(0, at), ...names.slice(at + size)];
        // Try the run without this chunk of faults. If it still fails, the chunk is dropped and the next chunk is now
        // at `at`. Otherwise move on to the next chunk.
        if (!(await this.#fails({ only: rest }))) at += size;
        if (this.#isOver()) return;
      }
      if (size === 1) break;
      size >>= 1;
    }
    // Finally, list only the faults that were really injected, which drops those that had no effect.
    const { only } = this.#limits;
    if (only === undefined || only.length > this.#faultNames.length) await this.#fails({ only: this.#faultNames });
  }

  async #lessNoise(): Promise<void> {
    const calm = this.#limits.calm ?? [];
    const noise = this.#result.noise.filter((part) => !calm.includes(part));
    if (noise.length === 0 || (await this.#fails({ calm: [...calm, ...noise] }))) return;
    for (const part of noise) await this.#fails({ calm: [...(this.#limits.calm ?? []), part] });
  }

  async #fewerNodes(): Promise<void> {
    for (let nodes = FEWEST_NODES; nodes < this.#result.nodes; nodes += 1) if (await this.#fails({}, nodes)) return;
  }

  async #fewerClients(): Promise<void> {
    for (let clients = 1; clients < this.#result.clients; clients += 1) if (await this.#fails({ clients })) return;
  }

  async #shorter(): Promise<void> {
    const { gapMs = Number.POSITIVE_INFINITY } = this.#limits;
    for (const gap of GAPS_MS)
      if (gap < gapMs && this.#faultNames.length > 0 && (await this.#fails({ gapMs: gap }))) break;
    const { faultsEndedMs = 0 } = this.#result;
    for (const share of SHARES) {
      const untilMs = Math.floor((faultsEndedMs * share) / 1000);
      if (untilMs < faultsEndedMs && (await this.#fails({ untilMs }))) return;
    }
  }

  get #limits(): Limits {
    return this.#request.limits ?? {};
  }

  /** Tries a smaller run. If it violates the same guarantee, the search continues from it. */
  async #fails(smaller: Limits, nodes = this.#request.nodes): Promise<boolean> {
    if (this.#isOver()) return false;
    this.#runs += 1;
    const { faultsEndedMs, simulatedMs } = this.#result;
    // End the faults no later than in the smallest failing run so far, so that attempts never get longer.
    const untilMs = faultsEndedMs ?? simulatedMs + 1;
    const request = { ...this.#request, nodes, limits: { ...this.#limits, untilMs, ...smaller } };
    const result = await this.#simulate(request);
    if (result.failure === undefined || kindOf(result.failure) !== this.#kind) return false;
    this.#request = request;
    this.#result = result;
    return true;
  }
}

/**
 * The kind of a failure. Failures are of one kind if they violate the same guarantee and their messages begin with the
 * same words: "no service" and "not everyone has caught up" are different. Unforeseen errors are compared by their
 * whole text. Numbers do not matter.
 */
function kindOf(failure: Failure | undefined): string {
  if (failure === undefined) return 'none';
  const { promise, message, isViolation } = failure;
  const text = message.replaceAll(/\d+/g, '#');
  if (!isViolation) return text;
  return [promise, ...text.slice(promise.length).split(' ').slice(1, 4)].join(' ');
}
