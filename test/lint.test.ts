import { spawnSync } from 'node:child_process';
import { copyFileSync, globSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');

// These tests prove that the lint rules are active. A clean lint run alone does not, because a disabled rule reports
// nothing either.
describe('the linter, run on a package that breaks the rules', () => {
  let folder: string;
  let found: readonly string[];

  const spellingsOfTime: readonly string[] = [
    'Date.now()',
    'new Date()',
    'performance.now()',
    'globalThis.performance.now()',
    'setTimeout(String, 1)',
    'setInterval(String, 1)',
    'setImmediate(String)',
    'Math.random()',
    "Math['random']()",
    'process.hrtime.bigint()',
    "await import('node:timers/promises')",
    '{ setTimeout }',
  ];
  const broken: Readonly<Record<string, string>> = {
    'packages/raft/src/core/core.ts': `
      import { readFileSync } from 'node:fs';
      import { other } from './other.ts';
      export const core = [readFileSync, other, Date.now(), Math.random()];
    `,
    'packages/raft/src/core/other.ts': `
      import { core } from './core.ts';
      export const other: unknown = () => core;
    `,
    'packages/lockd/src/promises.ts': `
      async function work(): Promise<boolean> { return true; }
      export function forget(): void { work(); }
      export function mistake(): void { if (work()) forget(); }
      export function choose(kind: 'a' | 'b'): void { switch (kind) { case 'a': forget(); } }
    `,
    'packages/lockd/src/sleep.ts': `
      import { setTimeout as sleep } from 'node:timers/promises';
      export const later = sleep(1);
      console.log(later);
    `,
    'packages/lockd/src/lock-table/node.ts': 'export const pid: unknown = process.pid;',
    'packages/client/src/api/node.ts': 'export const pid: unknown = process.pid;',
    'packages/client/src/api/newer.ts': "export const count: unknown = new Map().getOrInsert('a', 0);",
    'packages/lockd/test/types.ts': "export const count: number = 'one';",
    ...Object.fromEntries(
      spellingsOfTime.map((text, at) => [`packages/lockd/src/time-${at}.ts`, `export const time: unknown = ${text};`]),
    ),
  };

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'lockd-lint-'));
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
    for (const file of ['.oxlintrc.json', '.gitignore', ...globSync('tsconfig*.json', { cwd: root })])
      copyFileSync(join(root, file), join(folder, file));
    for (const [path, text] of Object.entries(broken)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), text);
    }
    mkdirSync(join(folder, '.git'));
    const linter = join(root, 'node_modules', '.bin', 'oxlint');
    const { stdout } = spawnSync(linter, ['--type-check', '--format=json'], { cwd: folder, encoding: 'utf8' });
    const report = JSON.parse(stdout) as { diagnostics: { code: string; filename: string }[] };
    found = report.diagnostics.map(({ code, filename }) => `${filename}: ${code}`);
  });
  afterAll(() => {
    rmSync(folder, { recursive: true, force: true });
  });

  test.each([
    ['a Node module in the core', 'packages/raft/src/core/core.ts: eslint(no-restricted-imports)'],
    ['direct use of Date', 'packages/raft/src/core/core.ts: eslint(no-restricted-globals)'],
    ['direct use of Math.random', 'packages/raft/src/core/core.ts: eslint(no-restricted-properties)'],
    ['an import cycle', 'packages/raft/src/core/core.ts: import(no-cycle)'],
    ['an import of node:timers', 'packages/lockd/src/sleep.ts: eslint(no-restricted-imports)'],
    ['console.log', 'packages/lockd/src/sleep.ts: eslint(no-console)'],
    ['a floating promise', 'packages/lockd/src/promises.ts: typescript(no-floating-promises)'],
    ['a promise used as a condition', 'packages/lockd/src/promises.ts: typescript(no-misused-promises)'],
    ['a switch that is not exhaustive', 'packages/lockd/src/promises.ts: typescript(switch-exhaustiveness-check)'],
    ['a global of Node.js in the lock table', 'packages/lockd/src/lock-table/node.ts: typescript(TS2591)'],
    ['a global of Node.js in the SDK', 'packages/client/src/api/node.ts: typescript(TS2591)'],
    ['ES2026 in the SDK', 'packages/client/src/api/newer.ts: typescript(TS2550)'],
    ['a type error in a test', 'packages/lockd/test/types.ts: typescript(TS2322)'],
  ])('the linter reports a forbidden code pattern (%s)', (_, diagnostic) => {
    expect(found).toContain(diagnostic);
  });

  test.each([...spellingsOfTime.entries()])(
    'the linter reports direct use of timers, the clock or randomness outside clock.ts (case %i: %s)',
    (at) => {
      expect(
        found.filter((line) => line.startsWith(`packages/lockd/src/time-${at}.ts: eslint(no-restricted-`)),
      ).not.toEqual([]);
    },
  );
});
