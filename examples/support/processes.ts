// Helpers for the examples: start processes, read their events (one JSON line each), print progress, check the outcome.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { inspect } from 'node:util';

const children = new Set<ChildProcess>();
const failures: string[] = [];

export interface Started<Event> {
  readonly child: ChildProcess;
  /** Resolves to all events, once the process has exited. */
  readonly ended: Promise<Event[]>;
}

/** Starts a script, with `options` as its argument, and with `env` added to its environment. */
export function startProcess<Event>(
  script: string,
  options: object,
  onEvent: (event: Event, child: ChildProcess) => void = () => {},
  env: NodeJS.ProcessEnv = {},
): Started<Event> {
  const args = [script, JSON.stringify(options)];
  const child = spawn(process.execPath, args, { env: { ...process.env, ...env }, stdio: ['pipe', 'pipe', 'inherit'] });
  children.add(child);
  const events: Event[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    const event = JSON.parse(line) as Event;
    events.push(event);
    onEvent(event, child);
  });
  const ended = once(child, 'close').then(() => {
    children.delete(child);
    return events;
  });
  return { child, ended };
}

export function chapter(title: string): void {
  console.log(`\n── ${title}`);
}

export function tell(line: string): void {
  console.log(`   ${line}`);
}

export function check(claim: string, holds: boolean): void {
  console.log(`   ${holds ? '✓' : '✗'} ${claim}`);
  if (!holds) failures.push(claim);
}

/** Runs an example and always cleans up, even after a signal. Exits with 1 if any check failed. */
export async function play(story: () => Promise<void>, cleanUp: () => unknown): Promise<void> {
  let isInterrupted = false;
  const interruption = new Promise((_, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.on(signal, () => {
        isInterrupted = true;
        reject(new Error(`interrupted by ${signal}`));
      });
  });
  try {
    await Promise.race([story(), interruption]);
  } catch (error) {
    failures.push(inspect(error));
  } finally {
    for (const child of children) {
      // Remove the listener first. Otherwise the kill would make an interrupted example continue with its next step.
      child.removeAllListeners('close');
      child.kill('SIGKILL');
    }
    await cleanUp();
  }
  chapter(failures.length === 0 ? 'As promised.' : `NOT as promised:\n   ${failures.join('\n   ')}`);
  process.exitCode = failures.length === 0 ? 0 : 1;
  if (isInterrupted) process.exit();
}
