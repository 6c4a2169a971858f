import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { until, WAIT_MS, within } from './until.js';

export const LOCKD_FROM_SOURCES = fileURLToPath(new URL('../../packages/lockd/bin/lockd.js', import.meta.url));
export const LOCKD_BIN = process.env.TESTED_COMMAND ?? LOCKD_FROM_SOURCES;

/** Number of characters of stderr to keep. It is bounded because a node may log for hours. */
const KEPT_STDERR = 1 << 20;

const running = new Set();
// Kill the children before other exit listeners remove their data directories. An exit listener cannot wait for a
// graceful shutdown, so the signal is SIGKILL.
process.prependListener('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

export class Subprocess {
  stdout = '';
  stderr = '';
  #closed;
  #isClosed = false;

  constructor(program, args, options = {}) {
    const child = spawn(program, args, options);
    this.child = child;
    if (child.pid !== undefined) running.add(child);
    child.stdout?.setEncoding('utf8').on('data', (text) => {
      this.stdout += text;
    });
    child.stderr?.setEncoding('utf8').on('data', (text) => {
      this.stderr = (this.stderr.length > 2 * KEPT_STDERR ? this.stderr.slice(-KEPT_STDERR) : this.stderr) + text;
    });
    this.exited = new Promise((resolve) => {
      const onExit = () => {
        running.delete(child);
        resolve();
      };
      child.once('exit', onExit).on('error', (error) => {
        this.stderr += `${error.message}\n`;
        if (child.pid === undefined) onExit();
      });
    });
    this.#closed = new Promise((resolve) => child.once('close', resolve)).then(() => (this.#isClosed = true));
  }

  get pid() {
    return this.child.pid;
  }

  get isRunning() {
    return running.has(this.child);
  }

  async ended(timeoutMs = WAIT_MS) {
    if (await within(this.#closed, timeoutMs)) return this.child.exitCode;
    const command = this.child.spawnargs.slice(1).join(' ');
    throw new Error(`waited ${timeoutMs} ms for ${command} to end\n${this.stdout}\n${this.stderr}`);
  }

  async stop(graceMs = 10_000) {
    if (!this.isRunning) return true;
    this.child.kill('SIGTERM');
    await within(this.exited, graceMs);
    if (!this.isRunning) return true;
    this.child.kill('SIGKILL');
    await this.exited;
    return false;
  }

  // React to the output instead of polling it, because benchmarks measure the time until an event.
  async event(name, timeoutMs = WAIT_MS) {
    let look;
    const printed = new Promise((resolve) => {
      look = () => {
        const event = jsonLines(this.stdout).find((line) => line.event === name);
        if (event !== undefined) resolve(event);
      };
    });
    look();
    this.child.stdout.on('data', look);
    const event = await within(Promise.race([printed, this.#closed.then(() => undefined)]), timeoutMs);
    this.child.stdout.off('data', look);
    if (event !== undefined) return event;
    const reason = this.#isClosed ? this.#exit : `waited ${timeoutMs} ms for the process to print it`;
    throw new Error(`no event ${name}: ${reason}\n${this.stderr.slice(-2000)}`);
  }

  async until(what, look) {
    const lookWhileItRuns = () => {
      if (this.#isClosed) throw new Error(this.#exit);
      return look();
    };
    try {
      return await until(what, lookWhileItRuns);
    } catch (error) {
      throw new Error(`${what}: ${error.message}\n${this.stderr}`, { cause: error });
    }
  }

  get #exit() {
    return `the process ended with ${this.child.exitCode ?? this.child.signalCode}`;
  }
}

export class LockdProcess extends Subprocess {
  constructor(args, environment = {}, { bin = LOCKD_BIN, nodeFlags = [], prefix = [], ...options } = {}) {
    const [program, ...words] = [...prefix, process.execPath, ...nodeFlags, bin, ...args];
    const { PATH, NODE_COMPILE_CACHE } = process.env;
    const isTypeScript = bin === LOCKD_FROM_SOURCES || bin.endsWith('.ts');
    super(program, words, { ...options, env: { PATH, ...(isTypeScript && { NODE_COMPILE_CACHE }), ...environment } });
  }
}

export async function runCli(args, environment, { timeoutMs, ...options } = {}) {
  const run = new LockdProcess(args, environment, options);
  const code = await run.ended(timeoutMs).finally(() => run.child.kill('SIGKILL'));
  return { code, stdout: run.stdout, stderr: run.stderr };
}

export function lockd(...args) {
  return runCli(args);
}

export function jsonLines(text) {
  const completeLines = text.split('\n').slice(0, -1);
  return completeLines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line));
}
