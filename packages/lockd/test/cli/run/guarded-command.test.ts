import { writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HeldLock, LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { FORWARDED, runGuarded } from '../../../src/cli/run/guarded-command.ts';

const SIGNALS = [...FORWARDED, 'SIGTSTP', 'SIGCONT'] as const;

let directory = '';
let said = '';
let ownListeners: readonly (readonly NodeJS.SignalsListener[])[] = [];
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockd-guarded-'));
  said = '';
  ownListeners = SIGNALS.map((signal) => process.listeners(signal));
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    said += String(text);
    return true;
  });
});
afterEach(async () => {
  vi.restoreAllMocks();
  for (const [at, signal] of SIGNALS.entries())
    for (const listener of process.listeners(signal))
      if (ownListeners[at]?.includes(listener) === false) process.off(signal, listener);
  await rm(directory, { recursive: true });
});

test("lockd run warns that it cannot stop another user's process, both on a signal and when the lock is lost", async () => {
  const loss = new AbortController();
  const lock = { name: 'x', token: 7, held: true, remaining: 60_000, signal: loss.signal } as HeldLock;
  const client = { on: () => () => undefined } as unknown as LockClient;
  // kill fails like this for a process that `sudo` has started.
  const kill = vi.spyOn(process, 'kill').mockImplementation(() => {
    throw Object.assign(new Error('kill EPERM'), { code: 'EPERM' });
  });
  const end = join(directory, 'end');
  const program = `setInterval(() => fs.existsSync(${JSON.stringify(end)}) && process.exit(4), 50)`;
  const ended = runGuarded(client, lock, [process.execPath, '-e', program], { close: false });
  process.emit('SIGUSR2', 'SIGUSR2');
  await until('the first warning', () => /SIGUSR2 does not reach .*, which keep running: \S+ \(pid \d+\)\./.test(said));
  loss.abort(new Error('lock "x" is lost'));
  await until('the second warning', () =>
    /is lost\. WARNING: .* cannot be killed.* WITHOUT the lock.*\(pid (\d+)\).* sudo kill \1\. .*sudo lockd run/.test(
      said,
    ),
  );
  expect(said).not.toMatch(/Killing the command/);
  kill.mockRestore();
  writeFileSync(end, '');
  expect(await ended).toEqual({ exitCode: 75, wasSignaled: true });
});
