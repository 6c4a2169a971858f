import type { SpawnOptions } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { Subprocess, until } from '@lockd/testkit';

/** A child process of the benchmark, with the path of its log file. */
export type Child = Subprocess & { readonly logFile: string };

export interface ChildOptions {
  /** The file that receives stderr. It also receives stdout unless `readStdout` is set. */
  readonly logFile: string;
  readonly readStdout?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
}

/** Starts a program without a shell. Throws if it cannot be started. */
export function startChild(program: string, args: readonly string[], options: ChildOptions): Child {
  const { logFile, readStdout, env, cwd } = options;
  const log = openSync(logFile, 'a');
  const stdio: SpawnOptions['stdio'] = ['ignore', readStdout === true ? 'pipe' : log, log];
  const started = new Subprocess(program, args, { stdio, env: { ...process.env, ...env }, cwd });
  closeSync(log);
  if (started.child.pid === undefined) throw new Error(`cannot start ${program}`);
  return Object.assign(started, { logFile });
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
