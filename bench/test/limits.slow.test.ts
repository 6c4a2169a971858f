import { expect, test } from 'vitest';
import { createScratch } from '../src/processes/scratch.ts';
import { LIMIT_CASES } from '../src/scenarios/limit-cases.ts';
import { runLimit } from '../src/scenarios/limits.ts';

const HEAP_MIB = 128;

test('a node with a 128 MiB heap refuses a client that takes too many locks, restarts successfully, and preserves another client’s lock', async () => {
  const scratch = createScratch(undefined, false);
  try {
    const limit = LIMIT_CASES.find(({ name }) => name === 'locks with full metadata')!;

    const result = await runLimit({ scratch, log: () => undefined }, limit, HEAP_MIB);

    expect(result.refusal).toMatch(/^LOCKD_OVERLOADED: .*--max-old-space-size/);
    expect(result.isBystanderSafe).toBe(true);
    expect(result.heapBytes).toBeGreaterThan(result.estimatedBytes / 2);
    expect(result.restoredHeapBytes).toBeLessThan(result.estimatedBytes * 1.25);
  } finally {
    scratch.remove();
  }
}, 600_000);
