import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { join } from 'node:path';
import { type Look, until, WAIT_MS, within } from './until.ts';

/** The `lockd` command that runs the sources. Tests can inject bugs into its modules. */
export const LOCKD_FROM_SOURCES = join(import.meta.dirname, '../../packages/lockd/bin/lockd.js');
/** The `lockd` command. In most test runs it is the bundle that users get: see test/setup/command.ts. */
export const LOCKD_BIN = process.env['TESTED_COMMAND'] ?? LOCKD_FROM_SOURCES;

/** Number of characters of stderr to keep. It is bounded because a node may log for hours. */
const KEPT_STDERR = 1 << 20;

const running = new Set<ChildProcess>();
// Kill the children before other exit listeners remove their data directories. An exit listener cannot wait for a
// graceful shutdown, so the signal is SIGKILL.
process.prependListener('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** A child process, and its output on the streams that are pipes. It is killed when this process exits. */
export class Subprocess {
  readonly child: ChildProcess;
  /** Resolves when the process has exited, or could not be started. */
  readonly exited: Promise<void>;
  stdout = '';
  /** The end of the process's standard error: at least the last megabyte. */
  stderr = '';
  readonly #closed: Promise<boolean>;
  #isClosed = false;

  constructor(program: string, args: readonly string[], options: SpawnOptions = {}) {
    const child = spawn(program, args, options);
    this.child = child;
    if (child.pid !== undefined) running.add(child);
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
    });
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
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

  get pid(): number {
    return this.child.pid!;
  }

  get isRunning(): boolean {
    return running.has(this.child);
  }

  /** Resolves to the exit code when the output is complete. */
  async ended(timeoutMs = WAIT_MS): Promise<number | null> {
    if (await within(this.#closed, timeoutMs)) return this.child.exitCode;
    const command = this.child.spawnargs.slice(1).join(' ');
    throw new Error(`waited ${timeoutMs} ms for ${command} to end\n${this.stdout}\n${this.stderr}`);
  }

  /** Sends SIGTERM, and SIGKILL after `graceMs`. Resolves to whether the process exited without SIGKILL. */
  async stop(graceMs = 10_000): Promise<boolean> {
    if (!this.isRunning) return true;
    this.child.kill('SIGTERM');
    await within(this.exited, graceMs);
    if (!this.isRunning) return true;
    this.child.kill('SIGKILL');
    await this.exited;
    return false;
  }

  /**
   * Waits for the first JSON line on stdout that has this event. Rejects with stderr on a timeout or an exit. It does
   * not poll, because benchmarks measure the time until an event.
   */
  async event<Event = Record<string, unknown>>(name: string, timeoutMs = WAIT_MS): Promise<Event> {
    const { promise: printed, resolve } = Promise.withResolvers<Event>();
    const look = (): void => {
      const event = jsonLines(this.stdout).find((line) => line['event'] === name);
      if (event !== undefined) resolve(event as Event);
    };
    look();
    this.child.stdout?.on('data', look);
    const event = await within(Promise.race([printed, this.#closed.then(() => undefined)]), timeoutMs);
    this.child.stdout?.off('data', look);
    if (event !== undefined) return event;
    const reason = this.#isClosed ? this.#exit : `waited ${timeoutMs} ms for the process to print it`;
    throw new Error(`no event ${name}: ${reason}\n${this.stderr.slice(-2000)}`);
  }

  /** Polls `look` while the process runs. Rejects with stderr on a timeout or an exit. */
  async until<Value>(what: string, look: Look<Value>): Promise<Value> {
    const lookWhileItRuns = () => {
      if (this.#isClosed) throw new Error(this.#exit);
      return look();
    };
    try {
      return await until(what, lookWhileItRuns);
    } catch (error) {
      throw new Error(`${what}: ${(error as Error).message}\n${this.stderr}`, { cause: error });
    }
  }

  get #exit(): string {
    return `the process ended with ${this.child.exitCode ?? this.child.signalCode}`;
  }
}

interface LockdOptions extends Omit<SpawnOptions, 'env'> {
  /** The path of the `lockd` executable. Default: `LOCKD_BIN`. */
  readonly bin?: string | undefined;
  readonly nodeFlags?: readonly string[];
  /** The words before `node` on the command line, for example to enter a network namespace. */
  readonly prefix?: readonly string[] | undefined;
}

/** A process of the `lockd` command. It inherits only PATH, unless `environment` includes `process.env`. */
export class LockdProcess extends Subprocess {
  constructor(
    args: readonly string[],
    environment: NodeJS.ProcessEnv = {},
    { bin = LOCKD_BIN, nodeFlags = [], prefix = [], ...options }: LockdOptions = {},
  ) {
    const [program, ...words] = [...prefix, process.execPath, ...nodeFlags, bin, ...args];
    const { PATH, NODE_COMPILE_CACHE } = process.env;
    const isTypeScript = bin === LOCKD_FROM_SOURCES || bin.endsWith('.ts');
    super(program!, words, { ...options, env: { PATH, ...(isTypeScript && { NODE_COMPILE_CACHE }), ...environment } });
  }
}

/** Runs a `LockdProcess` to its end. After `timeoutMs` (`WAIT_MS`), kills it and rejects. */
export async function runCli(
  args: readonly string[],
  environment?: NodeJS.ProcessEnv,
  { timeoutMs, ...options }: LockdOptions & { readonly timeoutMs?: number } = {},
): Promise<{ code: number | null; stdout: string; stderr: string }> {
  const run = new LockdProcess(args, environment, options);
  const code = await run.ended(timeoutMs).finally(() => run.child.kill('SIGKILL'));
  return { code, stdout: run.stdout, stderr: run.stderr };
}

export function lockd(...args: string[]): ReturnType<typeof runCli> {
  return runCli(args);
}

/** Parses the complete lines that are JSON objects. */
export function jsonLines(text: string): Record<string, unknown>[] {
  const completeLines = text.split('\n').slice(0, -1);
  return completeLines
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}
