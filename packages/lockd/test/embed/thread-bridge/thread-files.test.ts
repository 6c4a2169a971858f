import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PACKAGE } from '../../support/embedded.ts';

test('the built worker thread loads fewer than 25 files, because each file slows the start of a script', () => {
  const files = new Set(['./server-worker.js']);
  for (const file of files) {
    const imports = readFileSync(new URL(file, PACKAGE), 'utf8').matchAll(/(?:from |import[ (])"(\.\/[\w-]+\.js)"/g);
    for (const [, path] of imports) files.add(path as string);
  }
  expect(files.size).toBeGreaterThan(1);
  expect(files.size).toBeLessThan(25);
});
