// Starting the processes of an example, reading what they say (one JSON line an event), telling the story, checking it.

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

/**
 * Runs the story, cleans up whatever happens, also when it is interrupted, and ends the process with 1 if anything was not as
 * promised.
 */
export async function play(story, cleanUp) {
  let isInterrupted = false;
  const interruption = new Promise((_, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.once(signal, () => {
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
      // Or an interrupted story would go on with what comes after it.
      child.removeAllListeners('close');
      child.kill('SIGKILL');
    }
    await cleanUp();
  }
  chapter(failures.length === 0 ? 'As promised.' : `NOT as promised:\n   ${failures.join('\n   ')}`);
  process.exitCode = failures.length === 0 ? 0 : 1;
  if (isInterrupted) process.exit();
}
