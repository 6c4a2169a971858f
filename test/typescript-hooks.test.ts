import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { WAIT_MS } from '../tools/testkit/index.js';

const urlOf = (path: string): string => JSON.stringify(new URL(path, import.meta.url));

test('the module hooks load TypeScript without a warning, also in a worker thread', () => {
  const load = `import(${urlOf('setup/typescript.mjs')})
    .then(() => import(${urlOf('../packages/client/src/protocol/durations.ts')}))
    .then(({ durationMs }) => console.log('%s', durationMs('1s')))`;
  const program = `${load}.then(() => new worker_threads.Worker(${JSON.stringify(load)}, { eval: true }))`;
  const result = spawnSync(process.execPath, ['-e', program], { encoding: 'utf8', timeout: WAIT_MS });
  expect(result).toMatchObject({ status: 0, stdout: '1000\n1000\n', stderr: '' });
});
