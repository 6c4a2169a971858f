import { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { neighbouringPorts } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { cluster } from '../../../src/cli/commands/cluster.ts';
import { Settings } from '../../../src/cli/common/settings.ts';

test('lockd cluster exits if its nodes cannot be spawned, and signals no other process', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-cluster-'));
  const { execPath } = process;
  onTestFinished(() => {
    process.execPath = execPath;
    rmSync(directory, { recursive: true });
  });
  const port = await neighbouringPorts(6);
  const flags = { 'data-dir': directory, 'client-port': port, 'peer-port': port + 3, output: 'json' };
  // Keeps the command from installing signal handlers in the test's process.
  vi.spyOn(process, 'on').mockReturnThis();
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const kill = vi.spyOn(ChildProcess.prototype, 'kill').mockReturnValue(false);
  process.execPath = join(directory, 'gone');
  await expect(cluster(new Settings(flags, {}))).rejects.toMatchObject({ exitCode: 1 });
  expect(kill).not.toHaveBeenCalled();
});
