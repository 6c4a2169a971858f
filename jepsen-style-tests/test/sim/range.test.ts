import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { cleanSeeds, type RangeOutcome } from '../../src/sim/range.ts';
import { SIMULATOR } from '../support/sim-cli.ts';

const worlds = ['raft', 'service'] as const;

test.each<[string, Record<number, string[]>]>([
  ['no seed', {}],
  ['no seed', { 5: ['a'], 6: ['a', 'b'] }],
  ['seeds 5..6', { 5: ['a', 'b'], 6: ['a', 'b'], 8: ['a', 'b'] }],
  ['seeds 5..7', { 5: ['a', 'b'], 6: ['a', 'b'], 7: ['a', 'b'], 8: ['a', 'b'] }],
])(
  'the simulator’s summary lists only consecutive seeds that passed both the Raft and the lock service simulation (expected: %s)',
  (words, hashes) => {
    const failed = { result: { seed: 8 } };
    const outcome = {
      from: 5,
      hashes: new Map(Object.entries(hashes).map(([seed, of]) => [Number(seed), of])),
      failed,
    };
    expect(cleanSeeds(outcome as unknown as RangeOutcome, worlds)).toBe(words);
  },
);

test('the simulator prints the seeds that passed and exits with 130 if it is interrupted during a range of seeds', {
  tags: 'thorough',
}, async () => {
  const simulator = spawn(process.execPath, [SIMULATOR, '--seeds', '1..2000'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  simulator.stdout.on('data', (chunk: Buffer) => {
    if (output === '') simulator.kill('SIGTERM');
    output += chunk.toString();
  });
  const [code] = await once(simulator, 'close');
  expect(output).toMatch(/^seeds 1\.\.2000\n(no seed|seeds 1\.\.\d+) clean, interrupted\n$/);
  expect(code).toBe(130);
});
