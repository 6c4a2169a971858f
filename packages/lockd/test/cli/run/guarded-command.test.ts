import { writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HeldLock, LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { FORWARDED, runGuarded } from '../../../src/cli/run/guarded-command.ts';
import { isAlive } from './processes.ts';
import { Script } from './script.ts';

const SIGNALS = [...FORWARDED, 'SIGTSTP', 'SIGCONT'] as const;

// No test may suspend this process, even after its own mocks are gone, because the run would never end.
const realKill = process.kill.bind(process);
process.kill = (target, signal) => (target === process.pid && signal === 'SIGSTOP') || realKill(target, signal);

let directory = '';
let said = '';
let ownListeners: readonly (readonly unknown[])[] = [];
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

describe.runIf(process.platform === 'linux')("a script's step under timeout(1)", () => {
  async function guard(text: string, close = false) {
    const script = new Script(text);
    const loss = new AbortController();
    const lock = { name: 'x', token: 7, held: true, remaining: 600_000, signal: loss.signal } as HeldLock;
    const on = vi.fn<(name: string, listener: (event: object) => void) => () => void>(() => () => {});
    const ended = runGuarded({ on } as unknown as LockClient, lock, script.command, { close });
    const suspect = () => on.mock.lastCall?.[1]({ remainingMs: 1000 });
    return { script, loss, ended, suspect, step: await script.pidOf('step') };
  }

  test('is killed when the lock is lost, unlike a daemon', async () => {
    const { script, loss, ended, step } = await guard('setsid -f ./worker daemon; timeout 1h ./worker step :');
    await script.pidOf('daemon');
    loss.abort(new Error('lock "x" is lost'));
    expect([(await ended).exitCode, isAlive(step)]).toEqual([75, false]);
    expect(said).toBe('lockd: lock "x" is lost. Killing the command.\n');
    await script.finish('daemon');
  });

  // Like `su -c`, which needs root, this waits for a child in a new session.
  const IN_NEW_SESSION = 'setsid --fork --wait';

  test('is killed when the lock is lost, also two Unix sessions away', async () => {
    const { loss, ended, step } = await guard(`${IN_NEW_SESSION} ${IN_NEW_SESSION} timeout 1h ./worker step :`);
    loss.abort(new Error('lock "x" is lost'));
    expect([(await ended).exitCode, isAlive(step)]).toEqual([75, false]);
  });

  test('gets SIGTERM in another Unix session, although the cancellation has ended its parent', async () => {
    const { script, ended, step } = await guard(`${IN_NEW_SESSION} ./worker step`);
    process.emit('SIGTERM', 'SIGTERM');
    expect([(await ended).exitCode, script.log, isAlive(step)]).toEqual([143, ['step TERM'], false]);
  });

  test('survives a normal end in another Unix session', async () => {
    const { script, ended } = await guard('trap "exit 0" USR1; setsid ./worker step & wait');
    process.emit('SIGUSR1', 'SIGUSR1');
    expect([(await ended).exitCode, said]).toEqual([0, '']);
    await script.finish('step');
  });

  test('gets SIGTERM when no node responds', async () => {
    const { script, ended, suspect } = await guard('timeout 1h ./worker step');
    suspect();
    expect([(await ended).exitCode, script.log]).toEqual([75, ['step TERM']]);
    expect(said).toContain('canceled because no node responded. Sending SIGTERM');
  });

  test('gets SIGTERM after a cancellation with -o, but does not keep the lock', async () => {
    const { script, ended } = await guard('timeout 1h ./worker step :', true);
    process.emit('SIGTERM', 'SIGTERM');
    await ended;
    expect(said).toContain('canceled by SIGTERM. Sending SIGTERM');
    await script.logged('step TERM');
    await script.finish('step');
  });

  /** Records the signals that suspend and resume. Those to this process are not sent. */
  function watchJobControl(): string[] {
    const events: string[] = [];
    vi.spyOn(process, 'kill').mockImplementation((target, signal) => {
      const event = target === process.pid ? 'self' : String(signal);
      if (signal !== 0 && events.at(-1) !== event) events.push(event);
      return target === process.pid || realKill(target, signal);
    });
    return events;
  }

  test.each([
    ['a quick `fg`', ['SIGTSTP', 'SIGCONT'], ['SIGSTOP', 'SIGCONT']],
    ['a quick `fg`, a second Ctrl-Z and `fg`', ['SIGTSTP', 'SIGCONT', 'SIGTSTP'], ['SIGSTOP', 'self', 'SIGCONT']],
  ] as const)('runs on with lockd run after Ctrl-Z and %s', async (_, signals, expected) => {
    const { script, ended } = await guard('timeout 1h ./worker step');
    const events = watchJobControl();
    for (const signal of signals) process.emit(signal, signal);
    const before = events.length;
    await until('the end of the search', () => events.slice(before).some((event) => event !== 'SIGSTOP'));
    if (events.includes('self')) process.emit('SIGCONT', 'SIGCONT');
    await script.finish('step');
    expect([(await ended).exitCode, events]).toEqual([0, expected]);
  });

  test("gets no signal if it belongs to a later session with the command's ID", { tags: 'thorough' }, async () => {
    const { script, loss, ended } = await guard('(timeout 1h ./worker step; :) &');
    await until('the command to exit', () => said.includes('keep the lock'));
    // Every process ID is in use now.
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    loss.abort(new Error('lock "x" is lost'));
    expect([(await ended).exitCode, kill.mock.calls.filter(([, signal]) => signal !== 0)]).toEqual([75, []]);
    await script.finish('step');
  });

  test('survives a normal end after SIGUSR1', async () => {
    const { script, ended } = await guard('trap "exit 0" USR1; timeout 1h ./worker step & wait');
    process.emit('SIGUSR1', 'SIGUSR1');
    expect([(await ended).exitCode, said]).toEqual([0, '']);
    await script.finish('step');
  });

  test('gets SIGTERM if a signal arrives while background processes keep the lock', { tags: 'thorough' }, async () => {
    const { script, ended } = await guard('(timeout 1h ./worker step; ./worker next) &');
    await until('the command to exit', () => said.includes('keep the lock'));
    process.emit('SIGINT', 'SIGINT');
    expect([(await ended).exitCode, script.log]).toEqual([0, ['step TERM']]);
  });
});
