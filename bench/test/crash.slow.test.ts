import { whyNoMachines } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { createScratch } from '../src/processes/scratch.ts';
import { handoverMs, runCrash } from '../src/scenarios/crash.ts';
import { runCrashMachines } from '../src/scenarios/crash-machines.ts';

test.skipIf(process.platform === 'win32')('the crash benchmark kills one hosting holder after another', async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const { data } = await runCrash({ scratch, log: () => undefined }, { kills: 2, only: ['host'] });
  expect(data).toMatchObject({ rows: [{ timesMs: [expect.any(Number), expect.any(Number)] }] });
});

test('the benchmark on three machines kills a guest', { tags: 'full' }, async ({ skip }) => {
  const problem = whyNoMachines();
  skip(problem !== undefined, problem);
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const { data } = await runCrashMachines({ scratch, log: () => undefined }, { kills: 1, only: ['guest'] });
  expect(data).toMatchObject({ rows: [{ timesMs: [expect.any(Number)] }] });
});

test("a grant before the signal, or before the holder's last work, fails the benchmark", () => {
  expect(handoverMs(100, 102, 130)).toBe(30);
  expect(() => handoverMs(100, 98, 99)).toThrow('overlap');
  expect(() => handoverMs(100, 102, 101)).toThrow('overlap');
});
