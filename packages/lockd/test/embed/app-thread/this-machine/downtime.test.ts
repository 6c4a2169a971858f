import { once } from 'node:events';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { neighbouringPorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import type { EmbedOptions } from '../../../../src/index.ts';
import { realClock } from '../../../../src/support/clock.ts';
import { localMachine } from '../../../../src/this-machine/local-machine.ts';
import { openUptime } from '../../../../src/this-machine/uptime.ts';
import { startWorker } from '../../../support/embed-worker.ts';
import { builtPackage } from '../../../support/embedded.ts';
import { temporaryDirectory } from '../../helpers.ts';

function machineOf(dataDir: string, clusterId: string) {
  const opened = openUptime(realClock);
  onTestFinished(() => opened.close());
  return localMachine(dataDir, clusterId, opened);
}

test("with peers: 'this-machine', the first tryLock() after a killed script's session TTL has passed gets that script's lock", async () => {
  const dataDir = join(temporaryDirectory(), 'data');
  const options: EmbedOptions = { peers: 'this-machine', dataDir, port: await neighbouringPorts(101) };
  const { embed } = await builtPackage();
  const script = await startWorker({ ...options, sessionTtl: '3s' });
  await script.call('acquire', 'job');
  script.child.kill('SIGKILL');
  await once(script.child, 'exit');

  // Wait until the killed script's session has certainly expired: 7/6 of its TTL, plus one second because the node
  // records itself as running one second ahead, plus the rounding of the system uptime.
  const machine = machineOf(dataDir, '');
  const expiredMs = machine.uptimeMs() + 4600 + 5 * machine.uptimeResolutionMs;
  await until('the TTL to pass', () => machine.uptimeMs() > expiredMs);
  const locks = await embed(options);
  onTestFinished(() => locks.close({ force: true }));
  expect(await locks.tryLock('job')).toMatchObject({ name: 'job' });
});

test('the file that records until when a single node was running can be overwritten and removed, and the system uptime is reported', () => {
  const dataDir = temporaryDirectory();
  const machine = machineOf(dataDir, 'cluster');
  expect(machine.readRecord()).toBeUndefined();
  machine.writeRecord('a long line\n');
  machine.writeRecord('short\n');
  expect(machine.readRecord()).toMatch(/^short\n/);
  machine.removeRecord();
  machine.removeRecord();
  expect(machine.readRecord()).toBeUndefined();
  const [beforeMs, uptimeMs, afterMs] = [uptime() * 1000, machine.uptimeMs(), uptime() * 1000];
  expect(uptimeMs).toBeGreaterThan(beforeMs - 1000);
  expect(uptimeMs).toBeLessThan(afterMs + 1000);
});

test('the fingerprint of a data directory differs for a copy of it, and for another cluster at the same path', () => {
  const [dataDir, copy] = [temporaryDirectory(), temporaryDirectory()];
  mkdirSync(join(dataDir, 'raft'));
  writeFileSync(join(dataDir, 'raft', 'identity'), 'identity');
  const home = machineOf(dataDir, 'cluster').home();
  cpSync(dataDir, copy, { recursive: true, preserveTimestamps: true });
  expect(machineOf(dataDir, 'cluster').home()).toBe(home);
  expect(machineOf(copy, 'cluster').home()).not.toBe(home);
  expect(machineOf(dataDir, 'other').home()).not.toBe(home);
});
