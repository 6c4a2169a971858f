import { type ChildProcess, spawn } from 'node:child_process';
import { until } from '@lockd/testkit';

/** The `lockd` command, bundled as users get it: see test/setup/command.ts. */
export const LOCKD: string = process.env['TESTED_COMMAND'] ?? '';

/** A `lockd` child process, with its captured output. */
export class Process {
  stdout = '';
  stderr = '';
  readonly child: ChildProcess;
  #ended: { code: number | null; signal: NodeJS.Signals | null } | undefined;

  constructor(
    args: readonly string[],
    environment: Record<string, string> = {},
    nodeFlags: readonly string[] = [],
    command: string = LOCKD,
  ) {
    this.child = spawn(process.execPath, [...nodeFlags, command, ...args], {
      env: { PATH: process.env['PATH'] ?? '', ...environment },
    });
    this.child.stdout?.on('data', (chunk: Buffer) => {
      this.stdout += chunk.toString();
    });
    this.child.stderr?.on('data', (chunk: Buffer) => {
      this.stderr += chunk.toString();
    });
    this.child.on('close', (code, signal) => {
      this.#ended = { code, signal };
    });
  }

  /** Resolves to the exit code. */
  async ended(): Promise<number | null> {
    const { code } = await until(
      `${this.child.spawnargs.slice(2).join(' ')} to end\n${this.stdout}\n${this.stderr}`,
      () => this.#ended,
      30_000,
    );
    return code;
  }

  /** Waits for the first JSON line on stdout that has this event. */
  async event(name: string): Promise<Record<string, unknown>> {
    return await this.until(`the event ${name}`, () => {
      const lines = this.stdout.split('\n').filter((line) => line.startsWith('{'));
      return lines.map((line) => JSON.parse(line) as Record<string, unknown>).find((event) => event['event'] === name);
    });
  }

  /** Polls `look` while the process runs. On a timeout or an exit, the error includes the process's stderr. */
  async until<T>(what: string, look: () => Promise<T | undefined> | T | undefined): Promise<T> {
    const lookWhileItRuns = () => {
      if (this.#ended !== undefined) throw new Error(`it ended with ${this.#ended.code ?? this.#ended.signal}`);
      return look();
    };
    try {
      return await until(what, lookWhileItRuns, 30_000);
    } catch (error) {
      throw new Error(`${what}: ${(error as Error).message}\n${this.stderr}`, { cause: error });
    }
  }
}

/** Runs `lockd`, and resolves to its exit code and output. */
export async function lockd(...args: string[]): Promise<{ code: number | null; stdout: string; stderr: string }> {
  const run = new Process(args);
  const code = await run.ended();
  return { code, stdout: run.stdout, stderr: run.stderr };
}
