import { reservePorts } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { bundleLibrary } from '../src/embedded/application.ts';
import { createScratch } from '../src/processes/scratch.ts';
import { runProgram } from '../src/scenarios/schedules.ts';
import type { EachSpeed } from '../src/schedules/each-process.ts';

test('the batch of the each benchmark runs its items, and skips them in a second run', async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const place = { dataDir: scratch.make('each'), port: await reservePorts(2) };
  const settings = { ...place, library: await bundleLibrary(), concurrency: 10, task: { seconds: 1 } };
  const { run, skipped } = await runProgram<EachSpeed>({ scratch, log: () => undefined }, 'each', settings);
  expect(run).toBeGreaterThan(0);
  expect(skipped).toBeGreaterThan(0);
});
