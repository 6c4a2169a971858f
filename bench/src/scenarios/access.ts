/** Measures the cost of access control, by comparing a cluster that has an access file with two that have none. */
import { createHash, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Findings } from '../report/report.ts';
import { type LockdOptions, startLockd } from '../systems/lockd-system.ts';
import type { Context } from './context.ts';
import {
  type Contender,
  connectLoad,
  measureInTurns,
  type PairedOptions,
  throughputTable,
  withCleanups,
} from './paired.ts';

const BASELINE = 'no access file';
const CREDENTIALS = 100;

export function runAccess(context: Context, options: PairedOptions): Promise<Findings> {
  const clusters: readonly (readonly [string, LockdOptions])[] = [
    [BASELINE, { nodes: 3 }],
    [`${CREDENTIALS} credentials`, { nodes: 3, access: writeAccessFile(context.scratch.make('access')) }],
    [`${BASELINE}, second cluster`, { nodes: 3 }],
  ];
  return withCleanups(async (cleanups) => {
    const contenders: Contender[] = [];
    for (const [name, settings] of clusters) {
      const system = await startLockd(context.scratch, settings);
      cleanups.push(() => system.stop());
      const load = await connectLoad(cleanups, system.driver, options.workers);
      contenders.push({ name, baseline: BASELINE, system, load });
    }
    const rows = await measureInTurns(context, contenders, options);
    return {
      title: 'The cost of access control',
      systems: [{ name: 'lockd', version: 'this checkout', description: '3 nodes, every write synced on a majority' }],
      tables: [throughputTable('Acquire and release, uncontended', `× ${BASELINE}`, rows, options)],
      charts: [],
      notes: [
        'Each credential has three prefixes and a quota. The second cluster without an access file is identical to the first, so its ratio shows the noise of the measurement.',
      ],
      data: { rows },
    };
  });
}

/**
 * Writes an access file, and returns its path and the auth token of its last credential. The benchmark's locks match
 * the last prefix of that credential.
 */
function writeAccessFile(directory: string): LockdOptions['access'] {
  const tokens = Array.from({ length: CREDENTIALS }, () => randomBytes(32).toString('hex'));
  const entries = tokens.map((token, index) => [
    `team-${index}`,
    {
      sha256: [createHash('sha256').update(token).digest('hex')],
      use: [`a-${index}/`, `b-${index}/`, 'bench/'],
      quota: 100_000,
    },
  ]);
  const file = join(directory, 'access.json');
  writeFileSync(file, JSON.stringify(Object.fromEntries(entries)));
  return { file, token: tokens.at(-1) as string };
}
