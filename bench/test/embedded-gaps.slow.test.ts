import { expect, onTestFinished, test } from 'vitest';
import { createScratch } from '../src/processes/scratch.ts';
import { runEmbeddedGaps } from '../src/scenarios/embedded-gaps.ts';

test('no guarantee is violated under load while embedded instances are deployed and scaled', async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const options = { short: true, only: ['without surge', 'scale 3 → 1 → 3'] };

  const { data } = await runEmbeddedGaps({ scratch, log: () => undefined }, options);

  expect(data).toMatchObject({ gaps: { length: 2 }, idle: [] });
}, 600_000);
