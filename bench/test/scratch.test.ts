import type * as Fs from 'node:fs';
import { existsSync, rmSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { createScratch } from '../src/processes/scratch.ts';

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Fs>();
  return { ...fs, rmSync: vi.fn<typeof rmSync>(fs.rmSync) };
});

test('the benchmark retries removing its temporary directory after ENOTEMPTY', () => {
  const scratch = createScratch(undefined, false);
  scratch.make('server');
  vi.mocked(rmSync).mockImplementationOnce(() => {
    throw new Error('ENOTEMPTY: directory not empty');
  });
  scratch.remove();
  expect(existsSync(scratch.directory)).toBe(false);
});
