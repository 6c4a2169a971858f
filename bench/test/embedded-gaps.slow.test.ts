import { expect, onTestFinished, test } from 'vitest';
import { createScratch } from '../src/processes/scratch.ts';
import { runEmbeddedGaps } from '../src/scenarios/embedded-gaps.ts';

test('lock holders never overlap and fencing tokens increase while embedded instances are redeployed and scaled under load', async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const options = { short: true, only: ['without surge', 'scale 3 → 1 → 3'] };

  const { data } = await runEmbeddedGaps({ scratch, log: () => undefined }, options);

  expect(data).toMatchObject({ gaps: { length: 2 } });
}, 600_000);
