import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ProcessGroup } from '../../../src/cli/run/process-group.ts';

test("lockd run kills a hung ps, and assumes that the command's process group is still running", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-ps-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'ps'), '#!/bin/sh\nexec sleep 60\n', { mode: 0o755 });
  vi.stubEnv('PATH', `${directory}:${process.env['PATH']}`);
  vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
  vi.spyOn(process, 'kill').mockReturnValue(true);
  expect(await new ProcessGroup(12_345).members()).toMatchObject([{ pid: 12_345 }]);
});
