import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { HeldLock, LockClient } from '@lockd/client';
import { pause, realClock } from '../../support/clock.ts';
import { EXIT, exitCodeFor } from '../common/exit-codes.ts';
import { printError } from '../common/output.ts';
import { type GroupMember, named, ProcessGroup } from './process-group.ts';
import { Watchdog } from './watchdog.ts';

/** Signals that `lockd run` passes on to the command. */
export const FORWARDED = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

/** Background processes that exit within this time after the command cause no warning. */
const BACKGROUND_SILENCE_MS = 1000;
/** Time for background processes to exit after SIGTERM. */
const BACKGROUND_GRACE_MS = 5000;
/**
 * Time before background processes get SIGTERM, if the command was asked to stop. Shells let background processes
 * ignore Ctrl-C.
 */
const INTERRUPTED_GRACE_MS = 200;
/** Time for processes to exit after SIGKILL. */
const KILL_GRACE_MS = 1000;
const POLL_MS = 100;

export interface GuardOptions {
  /** Whether to ignore processes that the command leaves in the background. */
  readonly close: boolean;
}

export interface Outcome {
  readonly exitCode: number;
  /** Whether a signal was sent to the command. It may then have exited with code 0 before finishing its work. */
  readonly wasSignaled: boolean;
}

/** Runs a command while the lock is held. */
export async function runGuarded(
  client: LockClient,
  lock: HeldLock,
  command: readonly string[],
  options: GuardOptions,
): Promise<Outcome> {
  let guarded: GuardedCommand;
  try {
    guarded = new GuardedCommand(client, lock, command);
  } catch (error) {
    // For some failures, `spawn` throws instead of emitting `error`: for example ENOTDIR, or arguments that are too
    // long.
    return { exitCode: notStarted(command[0] as string, error as NodeJS.ErrnoException), wasSignaled: false };
  }
  const exitCode = await guarded.exited(options);
  return { exitCode, wasSignaled: guarded.wasSignaled };
}

function notStarted(program: string, { code, message }: NodeJS.ErrnoException): number {
  // The kernel also returns ENOENT for a script whose interpreter is missing.
  const isScript = program.includes('/') && existsSync(program);
  const notFound = isScript
    ? 'the interpreter in its first line was not found. Does the script have Windows line endings?'
    : 'not found';
  warn(`${program}: ${code === 'ENOENT' ? notFound : message}`);
  return code === 'ENOENT' ? EXIT.notFound : EXIT.notExecutable;
}

/**
 * The command that runs while the lock is held. It gets SIGTERM when no node has responded for half of the session TTL,
 * and SIGKILL when the lock is lost.
 */
class GuardedCommand {
  wasSignaled = false;
  readonly #client: LockClient;
  readonly #lock: HeldLock;
  readonly #child: ChildProcess;
  readonly #watchdog: Watchdog;
  /** Process group of the command. Undefined if the command could not be started. */
  readonly #group: ProcessGroup | undefined;
  #isSuspect = false;
  #isInterrupted = false;
  /** Set when the lock is lost. Resolves when the command has been killed and the loss has been reported. */
  #killing: Promise<void> | undefined;

  constructor(client: LockClient, lock: HeldLock, [program, ...args]: readonly string[]) {
    this.#client = client;
    this.#lock = lock;
    // Install the handlers before the command starts, because a user may suspend it at once.
    this.#stopTogether();
    this.#watchdog = new Watchdog(lock);
    this.#child = spawn(program as string, args, {
      stdio: 'inherit',
      // Give the command its own process group, so that its children can be signaled with it.
      detached: true,
      env: {
        ...process.env,
        LOCKD_NAME: lock.name,
        LOCKD_TOKEN: String(lock.token),
        ...(lock.slot !== undefined && { LOCKD_SLOT: String(lock.slot) }),
      },
    });
    const { pid } = this.#child;
    if (pid === undefined) return;
    this.#watchdog.guard(pid);
    this.#group = new ProcessGroup(pid);
  }

  /** Resolves to the exit code. */
  async exited({ close }: GuardOptions): Promise<number> {
    const { pid, spawnfile } = this.#child;
    const group = this.#group;
    if (pid === undefined || group === undefined) {
      this.#watchdog.dismiss();
      const [failure] = (await once(this.#child, 'error')) as [NodeJS.ErrnoException];
      return notStarted(spawnfile, failure);
    }
    for (const signal of FORWARDED)
      process.on(signal, () => {
        this.wasSignaled = true;
        this.#isInterrupted ||= !signal.startsWith('SIGUSR');
        void this.#pass(signal, group);
      });
    // No node responds, but the lock is still held, so the command has time to exit gracefully.
    const stopListening = this.#client.on('suspect', ({ remainingMs }) => {
      this.#isSuspect = true;
      this.wasSignaled = true;
      const seconds = Math.max(0, Math.round(remainingMs / 100) / 10);
      warn(`no node is responding; the lock is safe for another ${seconds} s. Asking the command to stop.`);
      void this.#pass('SIGTERM', group);
    });
    const onLost = (): void => this.#kill(group);
    if (this.#lock.signal.aborted) onLost();
    else this.#lock.signal.addEventListener('abort', onLost, { once: true });

    const [code, signal] = (await once(this.#child, 'exit')) as [number | null, NodeJS.Signals | null];
    // If this process was frozen, the watchdog shell has killed the command. Report that as a lost lock.
    if (signal === 'SIGKILL' && !this.#lock.held) this.#kill(group);
    const isStoppedAsSuspect = this.#isSuspect && signal === 'SIGTERM';
    if (!close) await this.#awaitBackground(group);
    this.#lock.signal.removeEventListener('abort', onLost);
    stopListening();
    this.#watchdog.dismiss();
    await this.#killing;
    if (this.#killing !== undefined || isStoppedAsSuspect) return EXIT.lockLost;
    return signal === null ? (code ?? EXIT.failed) : exitCodeFor(signal);
  }

  /** Kills the command, because the lock is lost. */
  #kill(group: ProcessGroup): void {
    this.#killing ??= this.#killAndReport(group);
  }

  async #killAndReport(group: ProcessGroup): Promise<void> {
    const { reason } = this.#lock.signal;
    const cause = reason instanceof Error ? reason.message : 'the lock is lost';
    group.signal('SIGKILL');
    const foreign = await group.foreignMembers();
    warn(`${cause}. ${foreign.length === 0 ? 'Killing the command.' : unstoppable(foreign)}`);
  }

  /**
   * Sends a signal to the command's process group. Returns whether it reached every process, and warns about those that
   * it did not reach.
   */
  async #pass(signal: NodeJS.Signals, group: ProcessGroup): Promise<boolean> {
    group.signal(signal);
    const foreign = await group.foreignMembers();
    if (foreign.length === 0) return true;
    warn(
      `${signal} does not reach processes of another user, which keep running: ${named(foreign)}. ${adviceFor(foreign)}`,
    );
    return false;
  }

  /**
   * Waits for background processes after the command has exited. Processes that it has left in its group keep the lock,
   * as with flock(1). They are stopped if the command was asked to stop.
   */
  async #awaitBackground(group: ProcessGroup): Promise<void> {
    let left = await this.#remaining(group, this.#isInterrupted ? INTERRUPTED_GRACE_MS : BACKGROUND_SILENCE_MS);
    if (left.length > 0 && this.#killing === undefined && !this.#isInterrupted) {
      warn(
        `the command has exited, but its background processes keep the lock: ${named(left)}. (With -o, the lock is released instead.)`,
      );
      left = await this.#remaining(group, Number.POSITIVE_INFINITY);
    }
    if (left.length > 0 && this.#killing === undefined) {
      group.signal('SIGTERM');
      left = await this.#remaining(group, BACKGROUND_GRACE_MS);
    }
    if (left.length === 0) return;
    group.signal('SIGKILL');
    left = await this.#remaining(group, KILL_GRACE_MS);
    if (left.length > 0 && this.#killing === undefined) warn(unstoppable(left));
  }

  /**
   * Waits until the process group has exited, `withinMs` has passed, the lock is lost, or a signal asks to stop.
   * Returns the processes that are left.
   */
  async #remaining(group: ProcessGroup, withinMs: number): Promise<readonly GroupMember[]> {
    const untilMs = realClock.nowMs() + withinMs;
    const killing = this.#killing;
    const wasInterrupted = this.#isInterrupted;
    for (;;) {
      const members = await group.members();
      const isOver =
        realClock.nowMs() >= untilMs || this.#killing !== killing || this.#isInterrupted !== wasInterrupted;
      if (members.length === 0 || isOver) return members;
      await pause(POLL_MS);
    }
  }

  /**
   * Makes Ctrl-Z suspend the command too. It has its own process group, and would otherwise keep running while its lock
   * is not renewed.
   */
  #stopTogether(): void {
    process.on('SIGTSTP', () => void this.#stop());
    process.on('SIGCONT', () => {
      // Do not resume the command if the lock was lost in the meantime. It is then killed while still suspended.
      if (this.#lock.held) this.#group?.signal('SIGCONT');
    });
  }

  async #stop(): Promise<void> {
    const group = this.#group;
    // If some processes cannot be suspended, resume them all, and keep this process running to renew the lock.
    if (group !== undefined && !(await this.#pass('SIGSTOP', group))) group.signal('SIGCONT');
    else process.kill(process.pid, 'SIGSTOP');
  }
}

function unstoppable(foreign: readonly GroupMember[]): string {
  return `WARNING: these processes cannot be killed, and keep running WITHOUT the lock, which others can now acquire: ${named(foreign)}. ${adviceFor(foreign)}`;
}

function adviceFor(foreign: readonly GroupMember[]): string {
  const pids = foreign.map(({ pid }) => pid).join(' ');
  return `To kill them: sudo kill ${pids}. For a command that needs another user, put sudo in front of lockd: sudo lockd run … -- COMMAND`;
}

function warn(text: string): void {
  printError(`lockd: ${text}`);
}
