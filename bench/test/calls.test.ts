import { expect, onTestFinished, test } from 'vitest';
import { CALLS } from '../src/calls/call-table.ts';
import { createScratch } from '../src/processes/scratch.ts';
import { type CallsResult, runCalls } from '../src/scenarios/calls.ts';

test('the calls benchmark completes every call that needs no database, without errors', async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const only = CALLS.filter(({ server }) => server !== 'postgresql').map(({ name }) => name);
  const { data } = await runCalls(
    { scratch, log: () => undefined },
    { systems: ['standalone'], held: [10], only, workers: [1], repeats: 1, warmUpMs: 0, measureMs: 1 },
  );
  const [{ rows }] = (data as { results: [CallsResult] }).results;
  const outcomes = rows.flatMap(({ name, samples }) => samples.map(({ cycles, errors }) => [name, cycles > 0, errors]));
  expect(outcomes).toEqual(only.map((name) => [name, true, {}]));
}, 120_000);
