import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { LockdProcess, neighbouringPorts, until } from '@lockd/testkit';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { InstanceStatus } from '../../../../src/index.ts';
import { startWorker } from '../../../support/embed-worker.ts';
import { entryPoint } from '../../../support/embedded.ts';

const NODE_OPTIONS = `--import=${new URL('windows.mjs', import.meta.url).href}`;

/** Timeout for thousands of requests, which can take longer than the default of `until` on a busy machine. */
const FILL_MS = 90_000;

let home: string;
let environment: Record<string, string>;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'lockd-windows-'));
  environment = { NODE_OPTIONS, HOME: home, ACCOUNT_HOME: home, XDG_STATE_HOME: '', KUBERNETES_SERVICE_HOST: '' };
  vi.spyOn(process, 'emitWarning').mockReturnValue();
  return () => rmSync(home, { recursive: true, force: true, maxRetries: 5 });
});

describe('lockd under the simulated restrictions of Windows', () => {
  test("on simulated Windows, peers: 'this-machine' starts, writes a snapshot, and keeps its locks when the node's process is killed", async () => {
    for (const [name, value] of Object.entries(environment)) if (name !== 'NODE_OPTIONS') vi.stubEnv(name, value);
    const options = { peers: 'this-machine', port: await neighbouringPorts(1) };
    const host = await startWorker(options, NODE_OPTIONS);
    const other = await startWorker(options, NODE_OPTIONS);
    const token = await other.call<number>('acquire', 'invoice');
    const { dataDir } = await host.call<InstanceStatus>('status');
    expect(dataDir).toContain(join('AppData', 'Local', 'lockd', `this-machine-${options.port}`));

    const fillLog = async (): Promise<boolean> => {
      await other.call('fillLog');
      return readdirSync(join(dataDir, 'raft')).some((name) => /^snapshot-(?!.*\.tmp$)/.test(name));
    };
    await until('a snapshot', fillLog, FILL_MS);

    host.child.kill('SIGKILL');
    expect(await other.call<number>('cycle', 'next')).toBeGreaterThan(token);
    expect(await other.call('isHeld', 'invoice')).toBe(true);
    const list = new LockdProcess(['ls', '--peers', 'this-machine', '--port', `${options.port}`], environment);
    expect([await list.ended(), list.stdout]).toEqual([0, expect.stringContaining('invoice')]);
    await other.call('close');
  });

  test('on simulated Windows, a cluster from lockd/testing grants a lock', async () => {
    const program = `
      const { testCluster } = await import(${JSON.stringify(entryPoint('testing'))});
      const cluster = await testCluster();
      await (await cluster.connect()).withLock('name', () => console.log(process.platform));
      await cluster.close();`;
    const run = promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { env: environment });
    expect((await run).stdout).toBe('win32\n');
  });

  test('on simulated Windows, lockd run fails with a message that it is not supported', async () => {
    const run = new LockdProcess(['run', 'name', '--', 'true'], environment);
    expect([await run.ended(), run.stderr]).toEqual([64, expect.stringContaining('does not work on Windows')]);
  });
});
