import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HeldLock } from '@lockd/client';
import { until } from '@lockd/testkit';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ProcessSession } from '../../../src/cli/run/process-session.ts';
import { processesOfProc, processOfProc } from '../../../src/cli/run/procfs.ts';
import { Watchdog } from '../../../src/cli/run/watchdog.ts';
import { realClock } from '../../../src/support/clock.ts';
import { isAlive, readIfThere } from './processes.ts';
import { Script } from './script.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-watchdog-'));
  return () => rmSync(directory, { recursive: true });
});

/** Guards a real process. The lock is safe for 600 s, until `update` is called. */
async function guard(program: string, [command, ...args]: readonly string[] = ['/bin/sleep', '600']) {
  const lock = { remaining: 600_000 };
  const after = vi.spyOn(realClock, 'after').mockReturnValue(() => {});
  const target = spawn(command as string, args, { detached: true, stdio: 'ignore' });
  const session = new ProcessSession(target.pid as number);
  const onSpawn = vi.fn<(message: unknown) => void>();
  subscribe('child_process', onSpawn);
  const watchdog = new Watchdog(lock as HeldLock, program);
  unsubscribe('child_process', onSpawn);
  const [{ process: shell }] = onSpawn.mock.lastCall as [{ process: ChildProcess }];
  watchdog.guard(session);
  onTestFinished(() => {
    watchdog.dismiss();
    target.kill('SIGKILL');
  });
  await until('the timer', async () => (await commandsOf(shell)).includes('sleep'));
  const update = (remainingMs: number): void => {
    lock.remaining = remainingMs;
    after.mock.lastCall?.[1]();
  };
  const exit = once(target, 'exit');
  const isSpared = async (): Promise<boolean> => {
    target.kill('SIGUSR1');
    return (await exit)[1] === 'SIGUSR1';
  };
  return { lock, watchdog, session, update, target, shell, exit, isSpared };
}

const hasEnded = ({ exitCode, signalCode }: ChildProcess): boolean => (exitCode ?? signalCode) !== null;

describe.runIf(process.platform === 'linux').each(['dash', 'bash', 'busybox'])('the watchdog in %s', (name) => {
  let sh: string;
  beforeEach(({ skip }) => {
    const path = spawnSync('/bin/sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).stdout.trim();
    skip(path === '' && process.env['CI_REQUIRE_ALL'] !== '1', `needs ${name}`);
    // The name selects the POSIX mode of bash, and the shell of BusyBox.
    sh = join(directory, 'sh');
    symlinkSync(path, sh);
  });

  /** Makes `sleep 600` ignore SIGTERM. Returns a function that waits for its start, and one that ends it. */
  function stubbornSleep() {
    const [pidFile, endFile] = [join(directory, 'pid'), join(directory, 'end')];
    const script = `#!/bin/sh
[ "$1" = 600.000 ] || exec /bin/sleep "$1"
trap '' TERM; echo $$ > "${pidFile}"
while [ -e "${pidFile}" ] && [ ! -e "${endFile}" ]; do /bin/sleep 0.05; done`;
    writeFileSync(join(directory, 'sleep'), script, { mode: 0o755 });
    vi.stubEnv('PATH', `${directory}:${process.env['PATH']}`);
    return {
      started: async () => Number(await until('the stubborn sleep', () => readIfThere(pidFile))),
      end: () => writeFileSync(endFile, ''),
    };
  }

  test('ends once it has killed the command, whose ID is then free', async () => {
    const { update, shell, exit } = await guard(sh);
    update(1);
    expect(await exit).toEqual([null, 'SIGKILL']);
    await until('the watchdog to end', () => hasEnded(shell));
  });

  test.each(['frozen', 'killed'])("spares a session that has the command's ID if lockd run is %s", async (fate) => {
    const { lock, watchdog, target, shell, isSpared } = await guard(sh);
    // A frozen process sends no later update.
    if (fate === 'frozen') lock.remaining = 1;
    watchdog.commandExited(target.pid as number);
    if (fate === 'killed') shell.stdin?.end();
    await until('either process to end', () => hasEnded(shell) || hasEnded(target));
    expect(await isSpared()).toBe(true);
  });

  describe.each(['frozen', 'killed'])('if lockd run is %s', (fate) => {
    async function endOf({ update, shell }: Awaited<ReturnType<typeof guard>>): Promise<void> {
      if (fate === 'frozen') update(1);
      else shell.stdin?.end();
      await until('the watchdog to end', () => hasEnded(shell));
    }

    test('stops a step that is two Unix sessions away, but no daemon', { tags: 'thorough' }, async () => {
      const script = new Script('setsid -f ./worker daemon; setsid -f -w setsid -f -w ./worker step');
      const guarded = await guard(sh, script.command);
      const [step] = [await script.pidOf('step'), await script.pidOf('daemon')];
      await endOf(guarded);
      await until('the step to end', () => !isAlive(step));
      await script.finish('daemon');
    });

    test('stops a step whose parent a cancellation has ended, but no later session', { tags: 'thorough' }, async () => {
      const script = new Script('setsid -f ./worker daemon; setsid -f -w ./worker step');
      const guarded = await guard(sh, script.command);
      const [step, daemon] = [await script.pidOf('step'), await script.pidOf('daemon')];
      const startOf = (pid: number): number => processOfProc(pid)?.startTime as number;
      guarded.watchdog.guardOffshoots(
        new Map([step, daemon].map((pid) => [pid, startOf(pid) - Number(pid === daemon)])),
      );
      guarded.session.group.signal('SIGTERM');
      await guarded.exit;
      await endOf(guarded);
      await until('the step to end', () => !isAlive(step));
      await script.finish('daemon');
    });
  });

  test('keeps the last deadline of many that arrive at once', async () => {
    const { update, target } = await guard(sh);
    for (let count = 0; count < 100; count++) update(600_000);
    update(1);
    await until('the command to end', () => hasEnded(target));
    expect(target.signalCode).toBe('SIGKILL');
  });

  test('keeps a new deadline while the replaced timer still runs', async () => {
    const sleep = stubbornSleep();
    const { update, target } = await guard(sh);
    const pid = await sleep.started();
    update(1);
    await until('the command to end', () => hasEnded(target));
    expect([target.signalCode, isAlive(pid)]).toEqual(['SIGKILL', true]);
  });

  test('spares the command when a replaced timer runs out', async () => {
    const sleep = stubbornSleep();
    const { update, watchdog, shell, isSpared } = await guard(sh);
    const pid = await sleep.started();
    update(500_000);
    await until('the new timer', async () =>
      (await processesOfProc()).some(
        (each) => each.session === shell.pid && readIfThere(`/proc/${each.pid}/cmdline`)?.includes('500.000'),
      ),
    );
    sleep.end();
    await until('the replaced timer to end', () => !isAlive(pid));
    watchdog.dismiss();
    await until('the watchdog to end', () => hasEnded(shell));
    await until('the new timer to end', async () => (await commandsOf(shell)).length === 0);
    expect(await isSpared()).toBe(true);
  });

  test("signals only its own group and the command's, and no process ID that may be stale", async () => {
    const [wrapper, log] = [join(directory, 'wrapper'), join(directory, 'log')];
    const kill = `kill() { echo "$*" >> "${log}"; command kill "$@"; }`;
    writeFileSync(wrapper, `#!/bin/sh\nexec "${sh}" -c '${kill}; '"$2"`, { mode: 0o755 });
    const { update, target, shell } = await guard(wrapper);
    update(600_000);
    update(1);
    await until('the watchdog to end', () => hasEnded(shell));
    const expected = [`-TERM -${shell.pid}`, `-STOP -${target.pid}`, `-KILL -${target.pid}`];
    expect(new Set(readIfThere(log)?.split('\n'))).toEqual(new Set(expected));
  });
});

/** The names of the processes in the watchdog's session, without zombies. */
async function commandsOf({ pid }: ChildProcess): Promise<string[]> {
  return (await processesOfProc())
    .filter(({ session, state }) => session === pid && state !== 'Z')
    .map(({ command }) => command);
}
