/** The memory and disk space of `embed()` after each of many snapshots. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { reservePorts } from '@lockd/testkit';
import { bundleLibrary } from '../embedded/application.ts';
import type { SoakSample, SoakSettings } from '../embedded/soak-process.ts';
import { formatCount, formatMebibytes } from '../report/format.ts';
import type { Findings, Table } from '../report/report.ts';
import { PEER_PORT_OFFSET } from '../systems/embedded-system.ts';
import type { Context } from './context.ts';

export interface SoakOptions {
  readonly snapshots: number;
}

const PROGRAM = join(import.meta.dirname, '../../dist/embedded/soak-process.js');
const SNAPSHOT_TIMEOUT_MS = 300_000;

export async function runSoak(context: Context, { snapshots }: SoakOptions): Promise<Findings> {
  const library = await bundleLibrary();
  const soak = async (instances: number): Promise<SoakSample[]> => {
    const first = await reservePorts(PEER_PORT_OFFSET + instances);
    const settings: SoakSettings = {
      library,
      snapshots,
      directory: context.scratch.make('soak'),
      ports: Array.from({ length: instances }, (_, offset) => first + offset),
      secret: randomBytes(32).toString('hex'),
    };
    // V8 would go on compiling throughout the run, and that code would look like a leak.
    const args = [
      '--expose-gc',
      '--no-opt',
      '--always-sparkplug',
      '--no-lazy-feedback-allocation',
      PROGRAM,
      JSON.stringify(settings),
    ];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: snapshots * SNAPSHOT_TIMEOUT_MS });
    return stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as SoakSample);
  };
  context.log(`waiting for ${snapshots} snapshots …`);
  const [oneMachine, cluster] = await Promise.all([soak(1), soak(3)]);
  return {
    title: 'Memory and disk space over many snapshots',
    systems: [],
    tables: [tableOf("peers: 'this-machine'", oneMachine), tableOf('Three instances in one process', cluster)],
    charts: [],
    notes: [
      'One caller mixes unique and shared locks, `once`, semaphores, timeouts and aborts, beside a schedule that runs every second. Memory is the heap and buffers of a thread after a garbage collection, with the optimizing compiler off. The lock history grows by design, up to 128 MiB. Keyed locks are left out, because the cluster keeps the keys of ended ones, up to a limit that this run would not reach.',
    ],
    data: { oneMachine, cluster },
  };
}

function tableOf(title: string, samples: readonly SoakSample[]): Table {
  return {
    title: `${title}, in MiB`,
    columns: ['snapshot', 'calls', 'memory of the application', 'of a node', 'log and snapshot', 'lock history'],
    rows: samples.map(({ calls, applicationBytes, nodeBytes, logBytes, historyBytes }, index) => [
      String(index + 1),
      formatCount(calls),
      ...[applicationBytes, nodeBytes, logBytes, historyBytes].map(formatMebibytes),
    ]),
    notes: [],
  };
}
