import { expect, onTestFinished, test } from 'vitest';
import { createScratch } from '../src/processes/scratch.ts';
import { runFleet } from '../src/scenarios/fleet.ts';

test('seven real instances keep their records through a blue-green deploy and a scale-in', {
  tags: 'full',
  timeout: 600_000,
}, async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const options = { instances: 7, records: 5000, deploys: 1, minVoters: 3, sessionTtl: 60 };

  await expect(runFleet({ scratch, log: () => undefined }, options)).resolves.toBeDefined();
});
