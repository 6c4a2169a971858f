/** Measures how long the own calls of three embedded instances pause when the leader's instance fails. */
import type { DriverSpec } from '../drivers/driver.ts';
import { bundleLibrary } from '../embedded/application.ts';
import type { LoadGenerator } from '../load/load-generator.ts';
import { median } from '../measure/statistics.ts';
import { pause } from '../processes/children.ts';
import { formatCount } from '../report/format.ts';
import type { Findings } from '../report/report.ts';
import { embedCluster } from '../systems/embedded-system.ts';
import { type Context, freshPrefix } from './context.ts';
import { connectLoad, withCleanups } from './paired.ts';
import { gapOf, REQUEST_TIMEOUT_MS } from './w3-leader-kill.ts';

export interface FailoverOptions {
  /** How often each kind of fault is injected. */
  readonly faults: number;
  readonly warmUpMs: number;
}

const FAULTS = [
  { name: 'is killed', signal: 'SIGKILL' },
  { name: 'goes silent', signal: 'SIGSTOP' },
] as const;

export async function runFailover(context: Context, { faults, warmUpMs }: FailoverOptions): Promise<Findings> {
  const library = await bundleLibrary();
  const rows = FAULTS.map((fault) => ({ ...fault, gapsMs: [] as number[], errors: 0 }));
  await withCleanups(async (cleanups) => {
    const connect = (spec: DriverSpec): Promise<LoadGenerator> => connectLoad(cleanups, { ...spec, library }, [1]);
    const cluster = await embedCluster(context.scratch, connect);
    for (const load of await cluster.leaderFirst()) await startCalls(load);
    for (let round = 1; round <= faults; round++) {
      for (const row of rows) {
        await pause(warmUpMs);
        const [leader, one, other] = await cluster.leaderFirst();
        // A stopped process would not notice that the benchmark has exited.
        const kill = (): void => void leader.kill();
        process.once('exit', kill);
        const reports = await Promise.all([
          gapOf(one, () => {}),
          gapOf(other, () => void process.kill(leader.pid, row.signal)),
        ]);
        await leader.kill();
        process.off('exit', kill);
        const gapMs = Math.max(...reports.map(({ longestGapMs }) => longestGapMs));
        row.gapsMs.push(gapMs);
        for (const count of reports.flatMap(({ errors }) => Object.values(errors))) row.errors += count;
        context.log(`${round}/${faults} the leader ${row.name}: ${formatCount(gapMs)} ms without a grant`);
        await startCalls(await cluster.restart(leader));
      }
    }
  });
  return {
    title: 'Leader failover',
    systems: [],
    tables: [
      {
        title: "The instances' own calls: longest time without a grant",
        columns: ['the leader', 'faults', 'median ms', 'smallest ms', 'largest ms', 'failed calls'],
        rows: rows.map(({ name, gapsMs, errors }) => [
          name,
          ...[gapsMs.length, median(gapsMs), Math.min(...gapsMs), Math.max(...gapsMs), errors].map(formatCount),
        ]),
        notes: [
          `Three processes call embed(), with mutual TLS. Each calls withLock in a closed loop, for at least ${warmUpMs / 1000} s before each fault. Of the two survivors, the longer pause counts.`,
          'A killed leader (SIGKILL) closes its connections. A silent one (SIGSTOP) does not, like a machine that loses power, so the others wait for an election timeout.',
        ],
      },
    ],
    charts: [],
    notes: [],
    data: { rows },
  };
}

async function startCalls(load: LoadGenerator): Promise<void> {
  await load.run({ type: 'watch-gaps', prefix: freshPrefix('failover'), workers: 1, timeoutMs: REQUEST_TIMEOUT_MS });
}
