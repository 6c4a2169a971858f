import { expect, test } from 'vitest';
import { simulateLongLeases } from '../../src/sim/service/long-leases.ts';

test('leases of every kind end within their bounds under many leaders with drifting clocks (guarantee 6)', async () => {
  const result = await simulateLongLeases({ seed: Math.abs(Number(process.env['FC_SEED'])), world: 'service' });
  expect(result.failure).toBeUndefined();
  expect(result.counts['long lease ended']).toBe(12);
});
