import { type ChildProcess, spawn } from 'node:child_process';
import type { HeldLock } from '@lockd/client';
import { realClock } from '../../support/clock.ts';

/**
 * The watchdog's shell script. The first line of input is the command's process group. Each further line gives the
 * seconds for which the lock is safe. If that time passes without another line, `lockd run` is frozen, and the group
 * gets SIGKILL. At the end of input, `lockd run` is dead: the group gets SIGTERM, and SIGKILL after 5 s. The line
 * `done` stops the watchdog.
 */
const SCRIPT = `
timer=
read -r group || exit 0
stop_timer() {
  [ -z "$timer" ] || { kill "$timer"; wait "$timer"; }
}
while read -r seconds; do
  stop_timer
  [ "$seconds" != done ] || exit 0
  {
    trap 'kill $!; wait; exit' TERM
    sleep "$seconds" &
    wait $! && kill -KILL "-$group"
  } &
  timer=$!
done
kill -TERM "-$group"
for _ in 1 2 3 4 5; do
  kill -0 "-$group" || break
  sleep 1
done
kill -KILL "-$group"
stop_timer`;

/**
 * `lockd run` sends the watchdog the lock's remaining time whenever a quarter of that time has passed, but at most once
 * in this interval.
 */
const SHORTEST_PAUSE_MS = 250;

/**
 * A shell that stops the command if `lockd run` is frozen or killed, before anybody else can have the lock. It runs in
 * a session of its own, so that a signal to either process group does not end it. A machine without `/bin/sh` has no
 * watchdog.
 */
export class Watchdog {
  readonly #shell: ChildProcess;
  readonly #lock: HeldLock;
  #stopUpdates = (): void => {};

  /**
   * Create the watchdog before the command starts, so that it is running even if `lockd run` freezes right after
   * `guard`. If `lockd run` freezes between the start of the command and `guard`, nothing stops the command.
   */
  constructor(lock: HeldLock) {
    this.#lock = lock;
    this.#shell = spawn('/bin/sh', ['-c', SCRIPT, 'lockd-watchdog'], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
      // In some locales, `sleep` expects a decimal comma.
      env: { PATH: process.env['PATH'], LC_ALL: 'C' },
    });
    this.#shell.on('error', () => {});
    this.#shell.stdin?.on('error', () => {});
  }

  /** Starts to watch the process group of the command, which has just started. */
  guard(group: number): void {
    this.#shell.stdin?.write(`${group}\n`);
    this.#sendRemaining();
  }

  /** Stops the watchdog without signaling the command. */
  dismiss(): void {
    this.#stopUpdates();
    this.#shell.stdin?.end('done\n');
  }

  #sendRemaining(): void {
    const { remaining } = this.#lock;
    // When the lock is lost, `lockd run` kills the command itself.
    if (remaining <= 0) return;
    this.#shell.stdin?.write(`${(remaining / 1000).toFixed(3)}\n`);
    this.#stopUpdates = realClock.after(Math.max(SHORTEST_PAUSE_MS, remaining / 4), () => this.#sendRemaining());
  }
}
