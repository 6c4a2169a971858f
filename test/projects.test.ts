import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../scripts/lib/root.ts';

function filesOf(project: string): string {
  const args = ['--project', join(root, `tsconfig.${project}.json`), '--listFilesOnly'];
  return execFileSync(join(root, 'node_modules/.bin/tsc'), args, { encoding: 'utf8' });
}

// One import of a library that refers to these types would declare them for a whole project.
test.each([
  ['pure', /@types\/node\/|lib\.dom\./],
  ['browser', /@types\/node\/|lib\.es2026\./],
])('no import adds globals to the %s project', (project, forbidden) => {
  const files = filesOf(project);
  expect(files).toContain('packages/client/src/protocol/messages.ts');
  expect(forbidden.exec(files)?.[0]).toBeUndefined();
});
