import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { lockd, neighbouringPorts, Subprocess, until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import type { EmbedOptions } from '../../../../src/index.ts';
import { startWorker } from '../../../support/embed-worker.ts';
import { PACKAGE } from '../../../support/embedded.ts';
import { temporaryDirectory } from '../../helpers.ts';

/** No session times out within a test, so only a proof can free a lock. */
async function machine() {
  const [dataDir, port] = [temporaryDirectory(), await neighbouringPorts(1)];
  const options = { peers: 'this-machine', dataDir, port, sessionTtl: '10m', onCrash: 'release' } as const;
  return {
    dataDir,
    options,
    start: (more: Partial<EmbedOptions> = {}, module?: string) => startWorker({ ...options, ...more }, '', module),
    cli: async (...args: string[]) =>
      (await lockd(...args, '--peers', 'this-machine', '--port', String(port), '--data-dir', dataDir)).stdout,
  };
}

test('the locks of a killed guest and a killed host are freed, but not those of a stopped process', async () => {
  const { start, dataDir } = await machine();
  const host = await start();
  const [guest, stopped, waiter] = await Promise.all([start(), start(), start({ onCrash: 'keep' })]);
  await stopped.call('acquire', 'kept');
  stopped.child.kill('SIGSTOP');
  for (const holder of [guest, host]) {
    const token = await holder.call<number>('acquire', 'job');
    holder.child.kill('SIGKILL');
    expect(await waiter.call('cycle', 'job')).toBeGreaterThan(token);
  }
  expect(await waiter.call('isFree', 'kept')).toBe(false);
  stopped.child.kill('SIGCONT');
  expect(await stopped.call('isHeld', 'kept')).toBe(true);
  expect(await stopped.end('close')).not.toContain('onCrash');
  if (process.platform === 'linux') await until('no socket', () => readdirSync(join(dataDir, 'life')).length === 0);
});

test('a node:cluster worker loses its lock when it crashes, although its primary and its child live on', async () => {
  const { start, options } = await machine();
  const waiter = await start();
  const program = join(temporaryDirectory(), 'cluster.mjs');
  writeFileSync(
    program,
    `import { spawn } from 'node:child_process';
    import cluster from 'node:cluster';
    if (cluster.isPrimary) {
      cluster.fork();
      process.stdin.resume();
    } else {
      const locks = await (await import('${PACKAGE}')).embed(${JSON.stringify(options)});
      const { token } = await locks.acquire('job');
      spawn(process.execPath, ['-e', 'process.stdin.resume()'], { stdio: 'inherit' });
      console.log(JSON.stringify({ event: 'held', token, pid: process.pid }));
    }`,
  );
  const primary = new Subprocess(process.execPath, [program]);
  onTestFinished(async () => {
    await primary.stop();
  });
  const { token, pid } = await primary.event<{ token: number; pid: number }>('held');
  process.kill(pid, 'SIGKILL');
  expect(await waiter.call('cycle', 'job')).toBeGreaterThan(token);
  expect(primary.isRunning).toBe(true);
});

test('history and why tell a crash from a timeout', async () => {
  const { start, cli } = await machine();
  const host = await start();
  for (const [signal, sessionTtl, cause] of [
    ['SIGKILL', '10m', 'the process crashed'],
    ['SIGSTOP', '4s', 'the session expired'],
  ] as const) {
    const holder = await start({ sessionTtl });
    await holder.call('acquire', signal);
    holder.child.kill(signal);
    await host.call('cycle', signal);
    expect(await cli('why', signal)).toContain(`lost the lock: ${cause}`);
    expect(await cli('history', signal)).toContain(cause);
  }
});

test('a wrong value is refused', async () => {
  const { start } = await machine();
  await expect(start({ onCrash: true as never })).rejects.toThrow("`onCrash` must be 'keep' or 'release'");
});
