import { parseArgs } from 'node:util';
import { type Limits, type SimulationRequest, WORLDS, type WorldName } from './simulation.ts';

export interface Options {
  readonly from: number;
  readonly to: number;
  readonly nodes: number | undefined;
  /** The kinds of faults to draw. `undefined`: each seed chooses its own. */
  readonly faults: readonly string[] | undefined;
  /** Which simulation to run. `undefined`: both `raft` and `service`, unless another option applies to only one. */
  readonly world: WorldName | undefined;
  readonly limits: Limits | undefined;
  readonly show: 'nothing' | 'outline' | 'trace' | 'hashes';
  /** How many seconds of real time to spend on shrinking a failure. 0: none. */
  readonly shrinkSeconds: number;
  readonly jobs: number | undefined;
  readonly planted: string | undefined;
}

/** The default time limit for shrinking a failure: with `--shrink`, and for the first failure in a range of seeds. */
const SHRINK_SECONDS = { asked: 120, range: 20 };

export const USAGE: string = `npm run sim -- [options]
  --seed N            one seed (default: drawn from the clock)
  --seeds A..B        a range, both ends included; its first failure is shrunk for ${SHRINK_SECONDS.range} seconds
  --world NAME        raft, service, embedded, kubernetes or lives; without it every seed is run in the first two
  --nodes N           members at first, 3 to 7 (default: drawn from the seed)
  --fault NAME        only this kind of fault, by its name in the counts; may be repeated
  --trace             print every event
  --outline           print leader changes, faults and the last events
  --hash              only the seeds and the hashes of their traces, to compare
  --jobs N            processes for a range (default: one a core)
  --planted NAME      a run that shows a bug planted in the code, or --seed or --seeds with it; --planted list names them
  --planted all       plants each in turn, and prints the seed and the guarantee that detect it
  --shrink            reduce a failing run to what it needs to fail
  --shrink-seconds N  time limit for shrinking; 0 disables it

Limits of a run, as --shrink prints them (one seed only):
  --only A,B          these faults and no others, by the names they have in the trace; --only none
  --until SECONDS     inject no faults after this time
  --gap SECONDS       longest interval between two faults
  --clients N         at most
  --calm A,B          parts of the environment that are free of faults
`;

const NONE = 'none';
const NAMES = /^[\w.-]+(,[\w.-]+)*$/;

/**
 * Parses the simulator's command line. Returns an error message if it is invalid. `seedFor` supplies the default seed.
 */
export function parseOptions(
  args: readonly string[],
  seedFor: (planted: string | undefined) => number,
): Options | string {
  let values;
  try {
    ({ values } = parseArgs({
      args: [...args],
      options: {
        seed: { type: 'string' },
        seeds: { type: 'string' },
        world: { type: 'string' },
        nodes: { type: 'string' },
        fault: { type: 'string', multiple: true },
        trace: { type: 'boolean', default: false },
        outline: { type: 'boolean', default: false },
        hash: { type: 'boolean', default: false },
        jobs: { type: 'string' },
        planted: { type: 'string' },
        shrink: { type: 'boolean', default: false },
        'shrink-seconds': { type: 'string' },
        only: { type: 'string' },
        until: { type: 'string' },
        gap: { type: 'string' },
        clients: { type: 'string' },
        calm: { type: 'string' },
      },
    }));
  } catch (error) {
    return Error.isError(error) ? error.message : String(error);
  }
  const seed = numberOf(values.seed);
  const range = values.seeds === undefined ? undefined : /^(\d+)\.\.(\d+)$/.exec(values.seeds);
  const nodes = numberOf(values.nodes);
  const jobs = numberOf(values.jobs);
  const seconds = numberOf(values['shrink-seconds']);
  if (seed !== undefined && !(Number.isSafeInteger(seed) && seed >= 0)) return '--seed is a whole number';
  if (range === null) return '--seeds is a range like 1..2000';
  if (seed !== undefined && range !== undefined) return 'either --seed or --seeds';
  const world = WORLDS.find((name) => name === values.world);
  if (values.world !== undefined && world === undefined) return `--world is ${WORLDS.join(' or ')}`;
  if (nodes !== undefined && !(Number.isInteger(nodes) && nodes >= 3 && nodes <= 7)) return '--nodes is 3 to 7';
  if (jobs !== undefined && !(Number.isInteger(jobs) && jobs >= 1)) return '--jobs is at least 1';
  if (seconds !== undefined && !(seconds >= 0)) return '--shrink-seconds is a number';
  if ([values.trace, values.outline, values.hash].filter(Boolean).length > 1)
    return 'one of --trace, --outline and --hash';
  const limits = parseLimits(values);
  if (typeof limits === 'string') return limits;
  if (limits !== undefined && seed === undefined) return 'what is left out belongs to one seed: --seed';
  const only = seed ?? seedFor(values.planted);
  const [from, to] = range === undefined ? [only, only] : [Number(range[1]), Number(range[2])];
  if (to < from) return '--seeds ends before it begins';
  const usual = values.shrink ? SHRINK_SECONDS.asked : range === undefined ? 0 : SHRINK_SECONDS.range;
  return {
    from,
    to,
    nodes,
    faults: values.fault,
    world,
    limits,
    show: values.trace ? 'trace' : values.outline ? 'outline' : values.hash ? 'hashes' : 'nothing',
    shrinkSeconds: seconds ?? usual,
    jobs,
    planted: values.planted,
  };
}

/**
 * Returns the simulations to run for each seed: `raft` and `service`, unless one is chosen or an option implies one.
 */
export function worldsOf({ world, limits }: Options, ofPlanted: WorldName | undefined): readonly WorldName[] {
  const one = world ?? ofPlanted ?? (limits === undefined ? undefined : 'raft');
  return one === undefined ? ['raft', 'service'] : [one];
}

/** The command-line options that repeat this run. */
export function optionsOf({ seed, world, nodes, faults = [], limits = {} }: SimulationRequest): string {
  const { only, untilMs, gapMs, clients, calm } = limits;
  return [
    `--seed ${seed}`,
    world === undefined ? [] : `--world ${world}`,
    nodes === undefined ? [] : `--nodes ${nodes}`,
    faults.map((fault) => `--fault '${fault}'`),
    only === undefined ? [] : `--only ${only.length === 0 ? NONE : only.join(',')}`,
    untilMs === undefined ? [] : `--until ${untilMs / 1000}`,
    gapMs === undefined ? [] : `--gap ${gapMs / 1000}`,
    clients === undefined ? [] : `--clients ${clients}`,
    calm === undefined || calm.length === 0 ? [] : `--calm ${calm.join(',')}`,
  ]
    .flat()
    .join(' ');
}

function parseLimits(
  values: Readonly<Partial<Record<'only' | 'until' | 'gap' | 'clients' | 'calm', string>>>,
): Limits | string | undefined {
  const untilMs = millisecondsOf(values.until);
  const gapMs = millisecondsOf(values.gap);
  const clients = numberOf(values.clients);
  if (values.only !== undefined && !NAMES.test(values.only)) return '--only is a list like 3,7,n2.votes.4, or none';
  if (values.calm !== undefined && !NAMES.test(values.calm)) return '--calm is a list like loss,drift';
  if (untilMs !== undefined && !(untilMs >= 0)) return '--until is a time in seconds';
  if (gapMs !== undefined && !(gapMs >= 0)) return '--gap is a time in seconds';
  if (clients !== undefined && !(Number.isInteger(clients) && clients >= 1)) return '--clients is at least 1';
  const limits = {
    only: values.only === undefined ? undefined : values.only === NONE ? [] : values.only.split(','),
    untilMs,
    gapMs,
    clients,
    calm: values.calm?.split(','),
  };
  return Object.values(limits).every((limit) => limit === undefined) ? undefined : limits;
}

function numberOf(text: string | undefined): number | undefined {
  // `Number('')` is 0, but an empty argument must be rejected.
  return text === undefined ? undefined : text.trim() === '' ? Number.NaN : Number(text);
}

function millisecondsOf(text: string | undefined): number | undefined {
  const seconds = numberOf(text);
  return seconds === undefined ? undefined : Math.round(seconds * 1000);
}
