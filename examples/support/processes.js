// Helpers for the examples: start processes, read their events (one JSON line each), print progress, check the outcome.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

const children = new Set();
const failures = [];

/** Starts a script, with `env` added to its environment. `onEvent` receives each event and the process. `ended` resolves with all events. */
export function startProcess(script, options, onEvent = () => {}, env = {}) {
  const args = [...process.execArgv, script, JSON.stringify(options)];
  const child = spawn(process.execPath, args, { env: { ...process.env, ...env }, stdio: ['pipe', 'pipe', 'inherit'] });
  children.add(child);
  const events = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    const event = JSON.parse(line);
    events.push(event);
    onEvent(event, child);
  });
  const ended = once(child, 'close').then(() => {
    children.delete(child);
    return events;
  });
  return { child, ended };
}

export function chapter(title) {
  console.log(`\n── ${title}`);
}

export function tell(line) {
  console.log(`   ${line}`);
}

export function check(claim, holds) {
  console.log(`   ${holds ? '✓' : '✗'} ${claim}`);
  if (!holds) failures.push(claim);
}

/** Runs an example and always cleans up, even after a signal. Exits with 1 if any check failed. */
export async function play(story, cleanUp) {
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
    failures.push(String(error?.stack ?? error));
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
