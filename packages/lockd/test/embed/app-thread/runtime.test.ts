import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { entryPoint } from '../../support/embedded.ts';
import { temporaryDirectory } from '../helpers.ts';

/** Imitates a runtime before it loads lockd, and returns the errors of the three calls, all with an invalid option. */
function errorsOn(imitation: string, dataDir: string): string[] {
  const program = `${imitation}
    const { embed, createNode } = await import(${JSON.stringify(entryPoint('index'))});
    const { testCluster } = await import(${JSON.stringify(entryPoint('testing'))});
    for (const start of [embed, createNode, testCluster])
      await start({ dataDir: ${JSON.stringify(dataDir)}, unknown: 1 }).catch(({ code, message }) => console.log(code, message));`;
  const args = ['--no-warnings', '--input-type=module', '-e', program];
  return execFileSync(process.execPath, args, { encoding: 'utf8' }).trim().split('\n');
}

const reporting = (versions: object): string =>
  `Object.defineProperty(process, 'versions', { value: { ...process.versions, ...${JSON.stringify(versions)} } });`;
const WITHOUT_ES2026 =
  'delete Map.prototype.getOrInsert; delete Map.prototype.getOrInsertComputed; delete Error.isError;';

test.each([
  ['Node.js 22.20.0', reporting({ node: '22.20.0' }) + WITHOUT_ES2026],
  // A polyfill does not reach the node's thread.
  ['Node.js 25.9.0', reporting({ node: '25.9.0' })],
  ['Bun 1.2.0', reporting({ bun: '1.2.0' }) + WITHOUT_ES2026],
])('embed, createNode and testCluster refuse %s before anything else', (runtime, imitation) => {
  const dataDir = join(temporaryDirectory(), 'data');
  const refusal = expect.stringContaining(`configuration lockd cannot run a node on ${runtime}: use Node.js 26`);
  expect(errorsOn(imitation, dataDir)).toEqual([refusal, refusal, refusal]);
  expect(existsSync(dataDir)).toBe(false);
});

test('a recent Deno is accepted, whichever version of Node.js it reports', () => {
  const other = expect.not.stringContaining('cannot run a node');
  expect(errorsOn(reporting({ node: '24.2.0', deno: '2.9.0' }), temporaryDirectory())).toEqual([other, other, other]);
});
