import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, uptime } from 'node:os';
import { join } from 'node:path';
import { neighbouringPorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import type { EmbedOptions } from '../../src/index.ts';
import { localMachine } from '../../src/storage/local-machine.ts';
import { startWorker } from '../support/embed-worker.ts';
import { builtPackage } from '../support/embedded.ts';

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-downtime-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test('the first tryLock after the TTL gets the lock of a killed script', async () => {
  const dataDir = join(temporaryDirectory(), 'data');
  const options: EmbedOptions = { peers: 'this-machine', dataDir, port: await neighbouringPorts(101) };
  const { embed } = await builtPackage();
  const script = await startWorker({ ...options, sessionTtl: '2s' });
  await script.call('acquire', 'job');
  script.child.kill('SIGKILL');
  await once(script.child, 'exit');

  // 7/6 of the TTL, plus the second by which the serving record is ahead, plus the rounding of the uptime.
  const machine = localMachine(dataDir, '');
  const expiredMs = machine.uptimeMs() + 3400 + 4 * machine.uptimeResolutionMs;
  await until('the TTL to pass', () => machine.uptimeMs() > expiredMs);
  const locks = await embed(options);
  onTestFinished(() => locks.close());
  expect(await locks.tryLock('job')).toMatchObject({ name: 'job' });
});

test('localMachine overwrites and removes the serving record, and reports the uptime', () => {
  const dataDir = temporaryDirectory();
  const machine = localMachine(dataDir, 'cluster');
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

test('home() differs for a copy of a data directory, and for another cluster at the same path', () => {
  const [dataDir, copy] = [temporaryDirectory(), temporaryDirectory()];
  mkdirSync(join(dataDir, 'raft'));
  writeFileSync(join(dataDir, 'raft', 'identity'), 'identity');
  const home = localMachine(dataDir, 'cluster').home();
  cpSync(dataDir, copy, { recursive: true, preserveTimestamps: true });
  expect(localMachine(dataDir, 'cluster').home()).toBe(home);
  expect(localMachine(copy, 'cluster').home()).not.toBe(home);
  expect(localMachine(dataDir, 'other').home()).not.toBe(home);
});
