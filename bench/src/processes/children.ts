import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { until } from '@lockd/testkit';

/** A server process that the bench has started. */
export interface Child {
  readonly pid: number;
  readonly logFile: string;
  /** Whether the process is still running. */
  isRunning(): boolean;
  /** Calls `listener` for each line of the process's stdout. Needs `readStdout`. */
  onLine(listener: (line: string) => void): void;
  signal(signal: NodeJS.Signals): void;
  /** Sends SIGTERM, and SIGKILL after `graceMs`. Resolves when the process has ended. */
  stop(graceMs?: number): Promise<void>;
  /** Resolves when the process has ended for any reason. */
  readonly ended: Promise<void>;
}

export interface ChildOptions {
  /** The file for stderr, and for stdout too without `readStdout`. */
  readonly logFile: string;
  readonly readStdout?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
}

const running = new Set<ChildProcess>();

// No server may outlive this process. `exit` handlers must be synchronous, so the servers get SIGKILL.
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** Starts a program without a shell. Throws if it cannot be started. */
export function startChild(program: string, args: readonly string[], options: ChildOptions): Child {
  const log = openSync(options.logFile, 'a');
  const child = spawn(program, args, {
    stdio: ['ignore', options.readStdout === true ? 'pipe' : log, log],
    env: { ...process.env, ...options.env },
    cwd: options.cwd,
  });
  closeSync(log);
  const { pid } = child;
  running.add(child);
  const ended = new Promise<void>((resolve) => {
    const end = (): void => {
      running.delete(child);
      resolve();
    };
    child.once('exit', end);
    child.once('error', end);
  });
  if (pid === undefined) throw new Error(`cannot start ${program}`);

  const listeners: ((line: string) => void)[] = [];
  let rest = '';
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) for (const listener of listeners) listener(line);
  });

  return {
    pid,
    logFile: options.logFile,
    isRunning: () => running.has(child),
    onLine: (listener) => void listeners.push(listener),
    signal: (signal) => void child.kill(signal),
    ended,
    async stop(graceMs = 10_000) {
      if (!running.has(child)) return;
      child.kill('SIGTERM');
      const timer = setTimeout(() => child.kill('SIGKILL'), graceMs);
      await ended;
      clearTimeout(timer);
    },
  };
}

/** The last lines of a log, for an error message. */
export function tailOf(logFile: string, lines = 15): string {
  try {
    return readFileSync(logFile, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
  } catch {
    return '(no log)';
  }
}

/**
 * Polls `condition` every `intervalMs` and resolves when it holds. After `deadlineMs` it rejects with an error that
 * names `what`.
 */
export async function waitUntil(
  what: string,
  condition: () => boolean | Promise<boolean>,
  deadlineMs: number,
  intervalMs = 50,
): Promise<void> {
  await until(what, condition, deadlineMs, intervalMs);
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
