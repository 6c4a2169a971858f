import { type ChildProcess, spawn } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { HeldLock } from '@lockd/client';
import { until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ProcessSession } from '../../../src/cli/run/process-session.ts';
import { processesOfProc } from '../../../src/cli/run/procfs.ts';
import { Watchdog } from '../../../src/cli/run/watchdog.ts';
import { realClock } from '../../../src/support/clock.ts';

/** Guards a real process. The lock is safe until `expire` is called. */
async function guard() {
  const lock = { remaining: 600_000 };
  const after = vi.spyOn(realClock, 'after').mockReturnValue(() => {});
  const target = spawn('sleep', ['600'], { detached: true, stdio: 'ignore' });
  const session = new ProcessSession(target.pid as number);
  const onSpawn = vi.fn<(message: unknown) => void>();
  subscribe('child_process', onSpawn);
  const watchdog = new Watchdog(lock as HeldLock);
  unsubscribe('child_process', onSpawn);
  const [{ process: shell }] = onSpawn.mock.lastCall as [{ process: ChildProcess }];
  watchdog.guard(session);
  onTestFinished(() => {
    watchdog.dismiss();
    target.kill('SIGKILL');
  });
  await until('the timer', () => hasTimer(shell));
  const expire = (): void => {
    lock.remaining = 1;
    after.mock.lastCall?.[1]();
  };
  return { lock, watchdog, expire, target, shell, exit: once(target, 'exit') };
}

const hasEnded = ({ exitCode, signalCode }: ChildProcess): boolean => (exitCode ?? signalCode) !== null;

describe.runIf(process.platform === 'linux')('the watchdog', () => {
  test('ends once it has killed the command, whose ID is then free', async () => {
    const { expire, shell, exit } = await guard();
    expire();
    expect(await exit).toEqual([null, 'SIGKILL']);
    await until('the watchdog to end', () => hasEnded(shell));
  });

  test.each(['frozen', 'killed'])("spares a session that has the command's ID if lockd run is %s", async (fate) => {
    const { lock, watchdog, target, shell, exit } = await guard();
    // A frozen process sends no later update.
    if (fate === 'frozen') lock.remaining = 1;
    watchdog.commandExited(target.pid as number);
    if (fate === 'killed') shell.stdin?.end();
    await until('either process to end', () => hasEnded(shell) || hasEnded(target));
    target.kill('SIGUSR1');
    expect(await exit).toEqual([null, 'SIGUSR1']);
  });
});

async function hasTimer({ pid }: ChildProcess): Promise<boolean> {
  return (await processesOfProc()).some(({ session, command }) => session === pid && command === 'sleep');
}
