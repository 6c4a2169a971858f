import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { neighbouringPorts, runCli, until } from '@lockd/testkit';
import { describe, expect, test } from 'vitest';
import type { EmbedOptions, InstanceStatus } from '../../../../src/index.ts';
import { startWorker, type Worker } from '../../../support/embed-worker.ts';
import { temporaryDirectory } from '../../helpers.ts';

const secret = 's'.repeat(32);
const HANG_MS = 100_000;

/** Ports stand for machines. No session times out within a test, so only a proof can free a lock. */
async function machines(count: number) {
  const [directory, first] = [temporaryDirectory(), await neighbouringPorts(100 + count)];
  const peers = Array.from({ length: count }, (_, machine) => `127.0.0.1:${first + machine}`);
  const dataDirOf = (machine: number) => join(directory, String(machine));
  return {
    dataDirOf,
    start: (machine: number, more: Partial<EmbedOptions> = {}, module?: string) => {
      const own = { port: first + machine, dataDir: dataDirOf(machine) };
      return startWorker({ peers, secret, sessionTtl: '10m', onCrash: 'release', ...own, ...more }, '', module);
    },
    cli: async (machine: number, ...args: string[]) =>
      (await runCli([...args, '--endpoints', `wss://${peers[machine]}`], { LOCKD_SECRET: secret })).stdout,
  };
}

function untilVoters(worker: Worker, count: number) {
  const voters = async () =>
    (await worker.call<InstanceStatus>('status')).node?.members.filter(({ role }) => role === 'voter');
  return until(`${count} voters`, async () => (await voters())?.length === count, HANG_MS);
}

/** `restart` runs after the kill. */
async function expectFreed(holder: Worker, waiter: Worker, restart?: () => Promise<unknown>) {
  const token = await holder.call<number>('acquire', 'job');
  holder.child.kill('SIGKILL');
  await restart?.();
  expect(await waiter.call('cycle', 'job')).toBeGreaterThan(token);
}

describe.skipIf(process.platform !== 'linux')("onCrash: 'release' on several machines", { timeout: 240_000 }, () => {
  test('frees the locks of a guest, a leading host and a restarted process, but not those of a stopped one', async () => {
    const { start, cli, dataDirOf } = await machines(3);
    const leader = await start(0);
    await leader.call('init');
    const [only, waiter] = await Promise.all([start(1), start(2, { onCrash: 'keep' })]);
    await untilVoters(waiter, 3);
    const [guest, stopped, sibling] = await Promise.all([start(0), start(0), start(0)]);
    await stopped.call('acquire', 'kept');
    stopped.child.kill('SIGSTOP');
    await expectFreed(guest, waiter);

    for (const machine of [0, 1, 2]) {
      const folder = join(dataDirOf(machine), 'history');
      const recorded = () => readdirSync(folder).map((file) => readFileSync(join(folder, file), 'utf8'));
      await until(
        "the node's own record of the crash",
        () => existsSync(folder) && recorded().join().includes('"isCrash":true'),
        HANG_MS,
      );
    }
    expect(await cli(1, 'why', 'job')).toContain('lost the lock: the process crashed');
    expect(await cli(2, 'history', 'job')).toContain('the process crashed');

    await expectFreed(leader, waiter);
    await untilVoters(sibling, 3);
    await expectFreed(only, waiter, () => start(1));
    expect(await waiter.call('isFree', 'kept')).toBe(false);
    stopped.child.kill('SIGCONT');
    expect(await stopped.call('isHeld', 'kept')).toBe(true);
    const sockets = (machine: number) => readdirSync(join(dataDirOf(machine), 'life')).length;
    await until('no stale socket', () => sockets(0) === 2 && sockets(1) === 1, HANG_MS);
    expect(await sibling.end('exit')).not.toContain('onCrash');
  });
});
