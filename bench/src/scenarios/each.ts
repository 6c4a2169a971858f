/** The speed of `each`, and its memory when every item fails, beside the newest release. */
import { reservePorts } from '@lockd/testkit';
import { bundleLibrary } from '../embedded/application.ts';
import { BASELINE, withReleasedLibrary } from '../embedded/script.ts';
import { median, spreadPercent } from '../measure/statistics.ts';
import { formatCount, formatMebibytes, formatRatio } from '../report/format.ts';
import type { Findings, Table } from '../report/report.ts';
import type { EachMemory, EachSettings, EachSpeed } from '../schedules/each-process.ts';
import type { Context } from './context.ts';
import { runProgram } from './schedules.ts';

export interface EachOptions {
  readonly repeats: number;
  readonly seconds: number;
  readonly failing: number;
}

type Pair<Result> = readonly [released: Result, current: Result];

const CONCURRENCIES = [1, 10, 100];

export async function runEach(context: Context, options: EachOptions): Promise<Findings> {
  const { repeats, seconds, failing } = options;
  const current = await bundleLibrary();
  return withReleasedLibrary(async (released) => {
    async function measure<Result>(concurrency: number, task: EachSettings['task'], round = 0): Promise<Pair<Result>> {
      const results = new Map<string, Result>();
      for (const library of round % 2 === 0 ? [released, current] : [current, released]) {
        const settings = {
          library,
          concurrency,
          task,
          dataDir: context.scratch.make('each'),
          port: await reservePorts(2),
        };
        results.set(library, await runProgram<Result>(context, 'each', settings, '--expose-gc', '--no-warnings'));
      }
      return [results.get(released) as Result, results.get(current) as Result];
    }

    const speeds = new Map(CONCURRENCIES.map((concurrency) => [concurrency, [] as Pair<EachSpeed>[]]));
    for (let round = 0; round < repeats; round++) {
      context.log(`round ${round + 1} of ${repeats} …`);
      for (const [concurrency, pairs] of speeds) pairs.push(await measure(concurrency, { seconds }, round));
    }
    const memory = await measure<EachMemory>(100, { failing });
    return {
      title: `each beside lockd ${BASELINE}`,
      systems: [],
      tables: [speedTable(speeds, options), memoryTable(memory, options)],
      charts: [],
      notes: [],
      data: { speeds: [...speeds], memory },
    };
  });
}

function speedTable(speeds: ReadonlyMap<number, readonly Pair<EachSpeed>[]>, { repeats, seconds }: EachOptions): Table {
  const rowsOf = (kind: keyof EachSpeed): string[][] =>
    [...speeds].map(([concurrency, pairs]) => {
      const ratios = pairs.map(([released, current]) => current[kind] / released[kind]);
      const rates = ([0, 1] as const).map((side) => median(pairs.map((pair) => pair[side][kind])));
      return [
        kind,
        ...[concurrency, ...rates].map(formatCount),
        formatRatio(median(ratios)),
        formatCount(spreadPercent(ratios)),
      ];
    });
  return {
    title: 'Empty items a second',
    columns: ['items', 'concurrency', BASELINE, 'this checkout', `× ${BASELINE}`, 'spread of the ratio, %'],
    rows: [...rowsOf('run'), ...rowsOf('skipped')],
    notes: [
      `Medians of ${repeats} rounds, in which the versions take turns. Each starts a new process with 'this-machine', runs items for ${seconds} s after a warm-up, and then skips them in a second run.`,
    ],
  };
}

function memoryTable(pair: Pair<EachMemory>, { failing }: EachOptions): Table {
  return {
    title: `${formatCount(failing)} items that all fail`,
    columns: ['', BASELINE, 'this checkout'],
    rows: [
      ['heap growth at the last item, MiB', ...pair.map(({ atLastItem }) => formatMebibytes(atLastItem))],
      ['after the run, with its rejection, MiB', ...pair.map(({ withRejection }) => formatMebibytes(withRejection))],
      ['kinds in failures', ...pair.map(({ kinds }) => formatCount(kinds))],
      ['IDs in failures', ...pair.map(({ ids }) => formatCount(ids))],
      ['warnings', ...pair.map(({ warnings }) => formatCount(warnings))],
    ],
    notes: [
      "The application's heap after a garbage collection. The errors have 30 different names, and 1 KiB of data each.",
    ],
  };
}
