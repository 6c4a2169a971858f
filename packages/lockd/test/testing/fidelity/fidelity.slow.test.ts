/** Keeps the test cluster faithful: each scene runs there and in real processes, where a crash is SIGKILL. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { jsonLines, neighbouringPorts, Subprocess } from '@lockd/testkit';
import { build } from 'esbuild';
import { testCluster } from 'lockd/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { processWarnings } from '../../embed/helpers.ts';
import { builtPackage, PACKAGE } from '../../support/embedded.ts';
import type { Arguments } from './real-instance.ts';
import { optionsOf, runInstance, SCENES } from './scenes.ts';

/** What one instance has done and reported. */
interface Report {
  readonly log: string[];
  readonly warnings: string[];
  hasCrashed: boolean;
}

const NAMES = Object.keys(SCENES);
const numbersOf = (name: string): number[] => [...Array((SCENES[name]?.crashes?.length ?? 0) + 1).keys()];

const folder = mkdtempSync(join(tmpdir(), 'lockd-fidelity-'));
const children: Subprocess[] = [];
const realRuns = new Map<string, Promise<{ readonly reports: Report[]; readonly tickAtMs: number }>>();
let host: AsyncDisposable | undefined;

// The real scenes mostly wait for sessions to expire, so all run at once.
beforeAll(async () => {
  const [source, outfile] = [fileURLToPath(new URL('real-instance.ts', import.meta.url)), join(folder, 'instance.mjs')];
  await build({ entryPoints: [source], outfile, bundle: true, platform: 'node', format: 'esm' });
  const machine = { peers: 'this-machine', dataDir: join(folder, 'data'), port: await neighbouringPorts(1) };
  // This process hosts the node, because `crash` ends no node either.
  host = await (await builtPackage()).embed({ ...machine, background: false, sessionTtl: '10m' });
  const scenes = new Map<string, Subprocess[]>();
  for (const name of NAMES) {
    const instances = numbersOf(name).map((number) => {
      const given: Arguments = { lockd: PACKAGE, machine, name, number };
      return new Subprocess(process.execPath, [outfile, JSON.stringify(given)], { stdio: 'pipe' });
    });
    children.push(...instances);
    scenes.set(name, instances);
    await Promise.all(instances.map((instance) => instance.event('ready')));
  }
  for (const [name, instances] of scenes) realRuns.set(name, runReal(instances));
  await Promise.allSettled(realRuns.values());
});

afterAll(async () => {
  await Promise.all(children.map((child) => child.stop()));
  await host?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

async function runReal(instances: readonly Subprocess[]) {
  const reports: Report[] = [];
  let tickAtMs = 0;
  for (const instance of instances) {
    instance.child.stdin?.write(`${tickAtMs}\n`);
    const code = await instance.ended();
    const hasCrashed = instance.child.signalCode === 'SIGKILL';
    if (code !== 0 && !hasCrashed) throw new Error(instance.stderr);
    const valuesOf = (name: string): string[] =>
      jsonLines(instance.stdout).flatMap(({ event, value }) => (event === name ? [String(value)] : []));
    tickAtMs = Number(valuesOf('tick')[0]);
    reports.push({ log: valuesOf('log'), warnings: valuesOf('warning'), hasCrashed });
  }
  return { reports, tickAtMs };
}

async function runVirtual(name: string, tickAtMs: number): Promise<Report[]> {
  const warnings = processWarnings();
  await using cluster = await testCluster({ startDate: tickAtMs - 3000 });
  const reports: Report[] = [];
  for (const number of numbersOf(name)) {
    const report: Report = { log: [], warnings: [], hasCrashed: false };
    reports.push(report);
    const open = () => cluster.embed(optionsOf(name, number));
    const locks = await open();
    const ended = new Promise<void>((resolve, reject) => {
      const crash = (): Promise<never> => {
        report.hasCrashed = true;
        resolve();
        return cluster.crash(locks);
      };
      const log = (line: string): void => void report.log.push(line);
      runInstance(name, number, { locks, open, tickAtMs, log, crash }).then(resolve, reject);
    });
    await cluster.advanceUntil(ended);
    report.warnings.push(...warnings.splice(0));
  }
  return reports;
}

/** Removes the order, which concurrent items do not have, stack traces, and the process ID and host of a real client. */
function comparable(reports: readonly Report[]): Report[] {
  return reports.map(({ log, warnings, hasCrashed }) => ({
    log: log.toSorted(),
    warnings: warnings.map((warning) => warning.replaceAll(/\n +at .*| \(pid \d+ on [^)]*\)/g, '')),
    hasCrashed,
  }));
}

test.each(NAMES)('a test cluster and real processes agree on %s', async (name) => {
  const { reports, tickAtMs } = await (realRuns.get(name) ?? expect.fail('the scene has not run'));
  expect(reports.map(({ hasCrashed }) => hasCrashed)).toEqual([
    ...(SCENES[name]?.crashes ?? []).map(() => true),
    false,
  ]);
  const virtual = await runVirtual(name, tickAtMs);
  expect(comparable(virtual)).toEqual(comparable(reports));
});
