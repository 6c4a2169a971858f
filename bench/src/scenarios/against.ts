/** Compares throughput, quiet calls and failover with another build of lockd. Each build runs its own nodes and SDK. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Findings } from '../report/report.ts';
import { startLockd } from '../systems/lockd-system.ts';
import type { RunningSystem } from '../systems/system.ts';
import type { Context } from './context.ts';
import {
  type Contender,
  connectLoad,
  measureInTurns,
  type PairedOptions,
  QUIET_CALLS_PER_SECOND,
  quietTable,
  throughputTable,
  withCleanups,
} from './paired.ts';
import { runW3, type W3Cell, type W3Options, w3Table } from './w3-leader-kill.ts';

const ROOT = join(import.meta.dirname, '..', '..', '..');
const CALLS = { 'acquire + release': 'lockd', withLock: 'with-lock' } as const;
const THIS_CHECKOUT = 'this checkout';
const KILLS_PER_REPEAT = 2;

const run = promisify(execFile);

/** Runs the comparison. `other` is a Git commit, or the directory of a checkout after `npm run setup`. */
export async function runAgainst(
  context: Context,
  other: string,
  options: PairedOptions & { readonly nodes: number },
): Promise<Findings> {
  const isCheckout = existsSync(join(other, 'packages', 'lockd', 'node_modules'));
  const otherName = isCheckout ? 'other checkout' : other;
  const builds = [
    [otherName, isCheckout ? resolve(other) : await setUp(context, other)],
    [THIS_CHECKOUT, ROOT],
  ] as const;
  // Fewer than three nodes cannot fail over.
  const failover = { kills: options.nodes < 3 ? 0 : KILLS_PER_REPEAT * options.repeats, workers: 16, warmUpMs: 2000 };
  const { rows, quiet, gaps } = await withCleanups(async (cleanups) => {
    const systems: RunningSystem[] = [];
    const contenders: Contender[] = [];
    for (const [version, checkout] of builds) {
      const system = await startLockd(context.scratch, { nodes: options.nodes, checkout, restart: true });
      cleanups.push(() => system.stop());
      systems.push({ ...system, name: version });
      for (const [call, type] of Object.entries(CALLS)) {
        const load = await connectLoad(cleanups, { ...system.driver, type }, options.workers);
        contenders.push({ name: `${call}, ${version}`, baseline: `${call}, ${otherName}`, system, load });
      }
    }
    const byCall = contenders.toSorted((a, b) => a.baseline.localeCompare(b.baseline));
    const withLock = byCall.filter(({ name }) => name.startsWith('withLock'));
    const pace = { intervalMs: 1000 / QUIET_CALLS_PER_SECOND };
    return {
      rows: await measureInTurns(context, byCall, options),
      quiet: await measureInTurns(context, withLock, { ...options, workers: [1] }, pace),
      gaps: await killInTurns(context, systems, failover),
    };
  });
  return {
    title: `lockd beside ${otherName}`,
    systems: builds.map(([version]) => ({ name: 'lockd', version, description: `${options.nodes} nodes` })),
    tables: [
      throughputTable('Uncontended locks', `× ${otherName}`, rows, options),
      quietTable('after the load', `speed × ${otherName}`, quiet, 'The time of a whole call.'),
      ...(failover.kills > 0 ? [w3Table(gaps, failover)] : []),
    ],
    charts: [],
    notes: [],
    data: { rows, quiet, gaps },
  };
}

async function killInTurns(context: Context, systems: readonly RunningSystem[], options: W3Options): Promise<W3Cell[]> {
  const cells: W3Cell[] = [];
  for (let kill = 0; kill < options.kills; kill++)
    cells.push(...(await runW3(context, systems, { ...options, kills: 1 })));
  return systems.map(({ name }) => ({
    system: name,
    gapsMs: cells.flatMap(({ system, gapsMs }) => (system === name ? gapsMs : [])),
  }));
}

/** Checks out and sets up a Git commit in a temporary directory, and returns that directory. */
async function setUp(context: Context, revision: string): Promise<string> {
  const verify = ['rev-parse', '--verify', '--end-of-options', `${revision}^{commit}`];
  const { stdout } = await run('git', verify, { cwd: ROOT }).catch(() => {
    throw new Error(`--against ${revision}: this is neither a commit of this repository nor a checkout that is set up`);
  });
  context.log(`setting up ${revision} …`);
  const checkout = context.scratch.make('checkout');
  await run('git', ['clone', '--quiet', '--shared', '--no-checkout', ROOT, checkout]);
  await run('git', ['checkout', '--quiet', '--detach', stdout.trim()], { cwd: checkout });
  await run('npm', ['run', 'setup'], { cwd: checkout, maxBuffer: 64 * 1024 * 1024 });
  return checkout;
}
