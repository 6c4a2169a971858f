import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';

const main = fileURLToPath(new URL('../dist/jepsen/main.js', import.meta.url));

test('a short Jepsen-style run passes against embedded instances, with at least one deploy and one leader partition', async () => {
  const out = mkdtempSync(join(tmpdir(), 'lockd-jepsen-'));
  onTestFinished(() => rmSync(out, { recursive: true, force: true }));
  // With this seed, the partition comes before the deploy. The run waits for a deploy that has begun, so both count
  // even if they take longer than the 20 seconds.
  const args = [
    ...['--embedded', '--seconds', '20', '--seed', '1', '--clients', '2', '--out', out],
    ...['--faults', 'deploy,isolate-leader', '--workload', 'exclusive,fifo,lease'],
  ];

  const text = await new Promise<string>((resolve) => {
    execFile(process.execPath, [main, ...args], (_, stdout, stderr) => resolve(stdout + stderr));
  });

  expect(text).toMatch(/^CLEAN$/m);
  expect(text).toMatch(/faults that worked:.* deploy [1-9]/);
  expect(text).toMatch(/faults that worked:.* isolate-leader [1-9]/);
}, 600_000);
