// `node scripts/keep-logs.ts`: records the cases of packages/lockd/test/lock-table/log-cases.ts for every cluster
// level. The last release records its own levels, and only appends the cases that their files lack. The working tree
// records a later level, and replaces its file, because that level may change until it is released.

import { appendFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import type * as Command from '../packages/lockd/src/lock-table/commands/command.ts';
import type * as Levels from '../packages/lockd/src/lock-table/commands/levels.ts';
import type * as Table from '../packages/lockd/src/lock-table/lock-table.ts';
import { logCases } from '../packages/lockd/test/lock-table/log-cases.ts';
import { fileOf, recordedLogs, replay } from '../packages/lockd/test/lock-table/recorded-logs.ts';
import { LAST_RELEASE } from '../tools/testkit/index.ts';
import { withBuiltRelease } from './lib/built-release.ts';
import { root } from './lib/root.ts';

type Code = typeof Table & typeof Command & typeof Levels;

async function lockTableIn(checkout: string): Promise<Code> {
  const load = (path: string) => import(pathToFileURL(join(checkout, 'packages/lockd/src/lock-table', path)).href);
  const modules = await Promise.all(['lock-table.ts', 'commands/command.ts', 'commands/levels.ts'].map(load));
  return Object.assign({}, ...modules) as Code;
}

function appendMissing(level: number, { LockTable, encodeCommand }: Code): void {
  const cases = logCases(level);
  for (const { name } of recordedLogs(level)) cases.delete(name);
  if (cases.size === 0) return;
  const lines = [...cases].map(([name, written]) => {
    const steps = written.map((step) =>
      'command' in step ? { ...step, command: Buffer.from(encodeCommand(step.command)).toString('hex') } : step,
    );
    return `${JSON.stringify({ name, steps, results: replay(new LockTable(), steps) })}\n`;
  });
  // A gzip file may have several members, so the bytes of the earlier logs stay as they are.
  appendFileSync(fileOf(level), gzipSync(lines.join(''), { level: 9 }));
  process.stdout.write(`${fileURLToPath(fileOf(level))}\n`);
}

const current = await lockTableIn(root);
await withBuiltRelease(LAST_RELEASE.commit, async ({ checkout }) => {
  const released = await lockTableIn(checkout);
  for (let level = current.FIRST_LEVEL; level <= current.LATEST_LEVEL; level++) {
    const isReleased = level <= released.LATEST_LEVEL;
    if (!isReleased) rmSync(fileOf(level), { force: true });
    appendMissing(level, isReleased ? released : current);
  }
});
