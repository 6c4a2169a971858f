import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createScratch } from '../src/processes/scratch.ts';
import { runAgainst } from '../src/scenarios/against.ts';
import { runFailover } from '../src/scenarios/failover.ts';
import { countErrors } from '../src/scenarios/measure.ts';
import type { Row } from '../src/scenarios/paired.ts';
import type { W3Cell } from '../src/scenarios/w3-leader-kill.ts';
import { runWithLock } from '../src/scenarios/with-lock.ts';
import { runWithLockInCloud } from '../src/scenarios/with-lock-cloud.ts';

/**
 * Settings for a short run. Each measurement must complete at least one acquire and release, so `measureMs` must
 * outlast a stall of a busy machine.
 */
const BRIEF = { workers: [2], repeats: 1, warmUpMs: 50, measureMs: 3500 };
const ROOT = join(import.meta.dirname, '..', '..');

function contextOfTest() {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  return { scratch, log: () => undefined };
}

/** Returns the names of the measured APIs that acquired and released locks in every sample, without errors. */
function working(data: unknown) {
  const { rows } = data as { rows: Row[] };
  const works = ({ samples }: Row) => samples.every(({ cycles }) => cycles > 0) && countErrors(samples) === 0;
  return rows.filter(works).map(({ name }) => name);
}

test('the with-lock benchmark acquires and releases locks without errors on standalone and embedded lockd, and with proper-lockfile', async () => {
  const { data } = await runWithLock(contextOfTest(), {
    ...BRIEF,
    quietMs: BRIEF.measureMs,
    only: ['withLock', 'on lockd', 'lockfile'],
  });
  expect(working(data)).toEqual([
    'withLock',
    'redlock.using on lockd',
    'withLock, awaitRelease: false',
    'withLock, embed() on the leader',
    'withLock, embed() on a follower',
    "withLock, embed() with 'this-machine'",
    'proper-lockfile',
  ]);
  const { warm, fresh } = data as { warm: Row[]; fresh: Row[] };
  expect(working({ rows: warm })).toEqual([
    'withLock',
    'withLock, embed() on the leader',
    'withLock, embed() on a follower',
    "withLock, embed() with 'this-machine'",
  ]);
  expect(working({ rows: fresh })).toEqual(['withLock']);
}, 600_000);

test.runIf(process.platform === 'linux')(
  "the with-lock benchmark has no errors with a cloud's delays",
  async () => {
    const options = { ...BRIEF, quietMs: BRIEF.measureMs, roundTripMs: 1, syncMs: 2, only: ['withLock'] };
    expect(working((await runWithLockInCloud(contextOfTest(), options)).data)).toHaveLength(4);
  },
  600_000,
);

test('in the failover benchmark, no call fails after the leader is killed or goes silent', async () => {
  const { data } = await runFailover(contextOfTest(), { faults: 1, warmUpMs: 50 });
  const row = { gapsMs: [expect.any(Number)], errors: 0 };
  expect(data).toMatchObject({ rows: [row, row] });
}, 600_000);

test('the benchmark option --against measures throughput, quiet calls and failover in both builds', async () => {
  const { data } = await runAgainst(contextOfTest(), ROOT, { ...BRIEF, nodes: 3 });
  const { quiet, gaps } = data as { quiet: Row[]; gaps: W3Cell[] };
  expect(working(data)).toHaveLength(4);
  expect(working({ rows: quiet })).toHaveLength(2);
  expect(gaps.map(({ gapsMs }) => gapsMs.length)).toEqual([2, 2]);
}, 600_000);
