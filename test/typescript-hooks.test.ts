import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { WAIT_MS } from '../tools/testkit/index.js';

const urlOf = (path: string): string => JSON.stringify(new URL(path, import.meta.url));

test('the module hooks load TypeScript without a warning, also in a worker thread', () => {
  const load = `import(${urlOf('setup/typescript.mjs')})
    .then(() => import(${urlOf('../packages/client/src/settings/durations.ts')}))
    .then(({ durationMs }) => console.log('%s', durationMs('1s')))`;
  const program = `${load}.then(() => new worker_threads.Worker(${JSON.stringify(load)}, { eval: true }))`;
  const result = spawnSync(process.execPath, ['-e', program], { encoding: 'utf8', timeout: WAIT_MS });
  expect(result).toMatchObject({ status: 0, stdout: '1000\n1000\n', stderr: '' });
});

test('the module hooks load an edited file, and not its cached version', () => {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-hooks-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'program.ts');
  const args = ['--import', new URL('setup/typescript.mjs', import.meta.url).href, file];
  for (const word of ['one', 'two', 'two']) {
    writeFileSync(file, `process.stdout.write('${word}' as string);`);
    expect(spawnSync(process.execPath, args, { encoding: 'utf8', timeout: WAIT_MS }).stdout).toBe(word);
  }
});
