import { type ChildProcess, type ForkOptions, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import type { EmbedOptions } from '../../src/index.ts';
import { PACKAGE } from './embedded.ts';

/** A child process that has called `embed`. The commands that it accepts are defined in `worker.mjs`. */
export interface Worker {
  readonly child: ChildProcess;
  call<Result>(command: string, argument?: string): Promise<Result>;
  /** Sends a command that ends the process, and resolves to all that the process has written to stderr. */
  end(command: string, argument?: string): Promise<string>;
}

/**
 * Starts a child process that calls `embed`, and is killed at the end of the test. Rejects if `embed` rejects. `lockd`
 * is the URL of the module to import.
 */
export async function startWorker(
  options: EmbedOptions,
  nodeOptions = '',
  lockd = PACKAGE,
  environment: Record<string, string> = {},
  launcher: Pick<ForkOptions, 'execPath' | 'execArgv'> = { execArgv: [] },
): Promise<Worker> {
  const program = fileURLToPath(new URL('../embed/worker.mjs', import.meta.url));
  const env = { ...process.env, ...environment, NODE_OPTIONS: nodeOptions };
  const child = fork(program, [lockd, JSON.stringify(options)], {
    ...launcher,
    env,
    stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
  });
  let stderr = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
  });
  child.on('close', (code) => code && process.stderr.write(stderr));
  onTestFinished(() => void child.kill('SIGKILL'));
  const [{ error }] = await once(child, 'message');
  if (error !== undefined) throw new Error(error);
  return {
    child,
    async end(command, argument) {
      child.send([command, argument]);
      await once(child, 'close');
      return stderr;
    },
    async call(command, argument) {
      child.send([command, argument]);
      return (await once(child, 'message'))[0].result;
    },
  };
}
