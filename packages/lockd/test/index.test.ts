import { readFileSync } from 'node:fs';
import { LockdError, LockLost } from '@lockd/client';
import { expect, test } from 'vitest';
import * as lockd from '../src/index.ts';

/** The names of types and classes, which begin with a capital letter. */
function typesOf(entryPoint: string): readonly string[] {
  const source = readFileSync(new URL(entryPoint, import.meta.url), 'utf8');
  return source.match(/^export [^}]*/gm)?.flatMap((list) => list.match(/\b[A-Z]\w+/g) ?? []) ?? [];
}

test("'lockd' exports the errors and all types of the SDK", () => {
  expect([lockd.LockdError, lockd.LockLost]).toEqual([LockdError, LockLost]);
  const [own, sdk] = [typesOf('../src/index.ts'), typesOf('../../client/src/index.ts')];
  expect(sdk).toContain('Tick');
  expect(sdk.filter((name) => !own.includes(name))).toEqual([]);
});
