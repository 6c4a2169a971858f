/** Compares the throughput of this checkout with another build of lockd. Each build runs its own nodes and SDK. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Findings } from '../report/report.ts';
import { startLockd } from '../systems/lockd-system.ts';
import type { Context } from './context.ts';
import {
  type Contender,
  connectLoad,
  measureInTurns,
  type PairedOptions,
  throughputTable,
  withCleanups,
} from './paired.ts';

const ROOT = join(import.meta.dirname, '..', '..', '..');
const CALLS = { 'acquire + release': 'lockd', withLock: 'with-lock' } as const;
const THIS_CHECKOUT = 'this checkout';

const run = promisify(execFile);

/** Runs the comparison. `other` is a Git commit, or the directory of a built checkout. */
export async function runAgainst(
  context: Context,
  other: string,
  options: PairedOptions & { readonly nodes: number },
): Promise<Findings> {
  const isBuilt = existsSync(join(other, 'packages', 'lockd', 'dist'));
  const otherName = isBuilt ? 'other checkout' : other;
  const builds = [
    [otherName, isBuilt ? resolve(other) : await build(context, other)],
    [THIS_CHECKOUT, ROOT],
  ] as const;
  const rows = await withCleanups(async (cleanups) => {
    const contenders: Contender[] = [];
    for (const [version, checkout] of builds) {
      const system = await startLockd(context.scratch, { nodes: options.nodes, checkout });
      cleanups.push(() => system.stop());
      for (const [call, type] of Object.entries(CALLS)) {
        const load = await connectLoad(cleanups, { ...system.driver, type }, options.workers);
        contenders.push({ name: `${call}, ${version}`, baseline: `${call}, ${otherName}`, system, load });
      }
    }
    const byCall = contenders.toSorted((a, b) => a.baseline.localeCompare(b.baseline));
    return measureInTurns(context, byCall, options);
  });
  return {
    title: `lockd beside ${otherName}`,
    systems: builds.map(([version]) => ({ name: 'lockd', version, description: `${options.nodes} nodes` })),
    tables: [throughputTable('Uncontended locks', `× ${otherName}`, rows, options)],
    charts: [],
    notes: [],
    data: { rows },
  };
}

/** Checks out and builds a Git commit in a temporary directory, and returns that directory. */
async function build(context: Context, revision: string): Promise<string> {
  const verify = ['rev-parse', '--verify', '--end-of-options', `${revision}^{commit}`];
  const { stdout } = await run('git', verify, { cwd: ROOT }).catch(() => {
    throw new Error(`--against ${revision}: this is neither a commit of this repository nor a checkout that is built`);
  });
  context.log(`building ${revision} …`);
  const checkout = context.scratch.make('checkout');
  await run('git', ['clone', '--quiet', '--shared', '--no-checkout', ROOT, checkout]);
  await run('git', ['checkout', '--quiet', '--detach', stdout.trim()], { cwd: checkout });
  await run('npm', ['run', 'setup'], { cwd: checkout, maxBuffer: 64 * 1024 * 1024 });
  return checkout;
}
