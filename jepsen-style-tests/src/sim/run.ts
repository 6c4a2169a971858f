import { monotonicNs, realTime } from '../clock.ts';
import { printFailure } from './failure.ts';
import { type Options, worldsOf } from './options.ts';
import { Outline } from './outline.ts';
import { bugNamed } from './planted/bugs.ts';
import { FAULTS } from './raft/faults.ts';
import { cleanSeeds, type RangeOutcome, runRange } from './range.ts';
import { NAMED_RUNS } from './service/named-runs.ts';
import { reportShrunk } from './shrink-report.ts';
import type { SimulationRequest, SimulationResult, WorldName } from './simulation.ts';
import { simulate } from './worlds.ts';

/** Runs what the options ask for. Resolves to the exit code. */
export async function run(asked: Options): Promise<number> {
  const shownBy = bugNamed(asked.planted)?.shownBy;
  const isShowing = asked.from === shownBy?.seed && asked.to === asked.from;
  const options = {
    ...asked,
    faults: asked.faults ?? shownBy?.faults,
    limits: asked.limits ?? (isShowing ? shownBy?.limits : undefined),
  };
  const print = (line: string): void => {
    process.stdout.write(`${line}\n`);
  };
  const complaint = await complaintAbout(options.faults ?? []);
  if (complaint !== undefined) {
    process.stderr.write(`${complaint}\n`);
    return 2;
  }
  const isOfService = options.faults?.some((fault) => NAMED_RUNS.includes(fault));
  const worlds = worldsOf(options, isOfService ? 'service' : shownBy?.world);
  if (options.from !== options.to) return runMany(options, worlds, print);
  if (options.show !== 'hashes') print(`seed ${options.from}`);
  let code = 0;
  for (const world of worlds) code = Math.max(code, await runOne(options, world, print));
  return code;
}

/**
 * Returns an error message if a fault name is unknown. The service simulation is loaded only for its list of faults.
 */
async function complaintAbout(faults: readonly string[]): Promise<string | undefined> {
  if (faults.every((fault) => FAULTS.includes(fault))) return undefined;
  const { SERVICE_FAULTS } = await import('./service/nemesis.ts');
  const { EMBEDDED_FAULTS } = await import('./embedded/scenarios.ts');
  const { KUBERNETES_FAULTS } = await import('./kubernetes/scenarios.ts');
  const { LIFE_FAULTS } = await import('./lives/faults.ts');
  const kinds = new Set([FAULTS, SERVICE_FAULTS, EMBEDDED_FAULTS, KUBERNETES_FAULTS, LIFE_FAULTS, NAMED_RUNS].flat());
  const unknown = faults.find((fault) => !kinds.has(fault));
  if (unknown === undefined) return undefined;
  return `--fault: there is no ${JSON.stringify(unknown)}. Kinds: ${[...kinds].sort().join(', ')}`;
}

/** The exit code of a program that Ctrl-C ended. */
const INTERRUPTED = 130;

async function runMany(options: Options, worlds: readonly WorldName[], print: (line: string) => void): Promise<number> {
  const startNs = monotonicNs();
  const printUnlessQuiet = options.show === 'hashes' ? () => undefined : print;
  const outcome = await untilSignal((signal) => {
    printUnlessQuiet(`seeds ${options.from}..${options.to}`);
    const onProgress = (soFar: RangeOutcome): void => printUnlessQuiet(`${cleanSeeds(soFar, worlds)} clean so far`);
    return runRange(options, worlds, { time: realTime, onProgress, signal });
  });
  const seconds = (monotonicNs() - startNs) / 1e9;
  const { failed } = outcome;
  if (options.show === 'hashes') {
    for (const [seed, hashes] of [...outcome.hashes].sort(([left], [right]) => left - right))
      printHash(seed, hashes.join(' '), print);
    return failed !== undefined ? 1 : outcome.isInterrupted ? INTERRUPTED : 0;
  }
  if (outcome.isInterrupted && failed === undefined) {
    print(`${cleanSeeds(outcome, worlds)} clean, interrupted`);
    return INTERRUPTED;
  }
  if (failed !== undefined) await fail(failed.result, failed.request, options, print);
  const { reportRange } = await import('./summary.ts');
  return reportRange(outcome, worlds, seconds, print);
}

/**
 * Runs `work` with an `AbortSignal` that aborts on SIGINT or SIGTERM. A second such signal ends the process as usual.
 */
async function untilSignal<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
  const interruption = new AbortController();
  const interrupt = (): void => interruption.abort();
  const signals = ['SIGINT', 'SIGTERM'] as const;
  for (const name of signals) process.once(name, interrupt);
  try {
    return await work(interruption.signal);
  } finally {
    for (const name of signals) process.off(name, interrupt);
  }
}

async function runOne(options: Options, world: WorldName, print: (line: string) => void): Promise<number> {
  const startNs = monotonicNs();
  const { from: seed, nodes, faults, limits, show } = options;
  const outline = new Outline();
  const request = { seed, world, nodes, faults, limits };
  const result = await simulate(request, show === 'trace' ? print : show === 'outline' ? outline.print : undefined);
  const seconds = (monotonicNs() - startNs) / 1e9;
  if (show === 'hashes') {
    printHash(seed, result.traceHash, print);
    return result.failure === undefined ? 0 : 1;
  }
  if (show === 'outline') for (const line of outline.lines(result.failure?.message)) print(line);
  if (result.failure !== undefined) await fail(result, request, options, print);
  else for (const [name, count] of Object.entries(result.counts)) print(`${String(count).padStart(8)}  ${name}`);
  print(
    `trace ${result.traceHash}  world=${world}  nodes=${result.nodes}  steps=${result.steps}  events=${result.events}  simulated ${Math.round(result.simulatedMs / 1000)} s in ${seconds.toFixed(2)} s`,
  );
  return result.failure === undefined ? 0 : 1;
}

async function fail(
  result: SimulationResult,
  request: SimulationRequest,
  { show, planted, shrinkSeconds }: Options,
  print: (line: string) => void,
): Promise<void> {
  const { failure } = result;
  if (failure === undefined) return;
  if (show === 'nothing') for (const line of failure.events) print(line);
  printFailure(result, request, { planted, show: '--trace', note: 'last 30 events above' }, print);
  if (shrinkSeconds > 0) await reportShrunk(simulate, request, result, { seconds: shrinkSeconds, planted }, print);
}

function printHash(seed: number, hash: string, print: (line: string) => void): void {
  print(`seed ${seed}  trace ${hash}`);
}
