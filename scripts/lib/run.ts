import { type SpawnOptions, type StdioOptions, spawn } from 'node:child_process';
import { join } from 'node:path';
import { readJson, root } from './root.ts';

const onWindows = process.platform === 'win32';

const binary = (name: string): string => join(root, 'node_modules', '.bin', onWindows ? `${name}.cmd` : name);

/**
 * Returns the arguments for `spawn` and its relatives. On Windows, npm and the installed tools are .cmd files, which
 * only a shell can start, and Node.js quotes nothing for a shell.
 */
export function portable<Options extends object>(
  command: string,
  args: readonly string[],
  options: Options,
): [string, readonly string[], Options] {
  if (!onWindows || command === process.execPath) return [command, args, options];
  // A plain word stays unquoted: npm.cmd cannot find its own folder if it is started as "npm".
  const words = [command, ...args].map((word) => (/^[\w@.:/\\-]+$/.test(word) ? word : `"${word}"`));
  return [words.join(' '), [], { ...options, shell: true }];
}

export interface RunOptions {
  /** Default: the root. */
  readonly cwd?: string;
  /** Added to the variables of this process. */
  readonly env?: NodeJS.ProcessEnv;
  readonly stdio?: StdioOptions;
  /** Gets the output, which is then not shown. */
  readonly onOutput?: (chunk: Buffer) => void;
}

/** Runs a command. Resolves to its exit code, or to 127 if it cannot be started. */
export function run(
  command: string,
  args: readonly string[],
  { cwd = root, env = {}, stdio, onOutput }: RunOptions = {},
): Promise<number> {
  const output = onOutput === undefined ? 'inherit' : 'pipe';
  return new Promise((resolve) => {
    const options: SpawnOptions = { cwd, env: { ...process.env, ...env }, stdio: stdio ?? ['ignore', output, output] };
    const child = spawn(...portable(command, args, options));
    child.once('error', (error) => {
      process.stderr.write(`${command}: ${error.message}\n`);
      resolve(127);
    });
    if (onOutput) for (const stream of [child.stdout, child.stderr]) stream?.on('data', onOutput);
    child.once('close', (code, signal) => resolve(code ?? (signal === 'SIGINT' ? 130 : 143)));
  });
}

/** Like `run`, but rejects unless the command succeeds. */
export async function mustRun(command: string, args: readonly string[], options?: RunOptions): Promise<void> {
  const code = await run(command, args, options);
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${code}`);
}

/** Runs a command silently. Resolves to its output, and rejects with the end of its output if it fails. */
export async function execute(command: string, args: readonly string[], cwd = root, env = {}): Promise<string> {
  const chunks: Buffer[] = [];
  const code = await run(command, args, { cwd, env, onOutput: (chunk) => chunks.push(chunk) });
  const output = Buffer.concat(chunks).toString();
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${code}:\n${output.slice(-3000)}`);
  return output;
}

/** Runs an installed tool (`tsc`, `vitest`, …). */
export function tool(name: string, args: readonly string[], options?: RunOptions): Promise<number> {
  return run(binary(name), args, options);
}

/** Runs the version of pnpm that tools/package.json names. npx downloads it on first use. */
export function pnpm(args: readonly string[], options?: RunOptions): Promise<number> {
  return run('npx', ['--yes', readJson('tools', 'package.json').packageManager, ...args], options);
}

/**
 * Runs a Node program in the foreground, and ends with the same exit code or signal.
 *
 * Signals are forwarded to the program at most once a second, because npm repeats those that it gets. In a terminal
 * only SIGTERM is forwarded, because Ctrl-C and a hangup already reach the whole process group.
 *
 * The package.json scripts that use this function begin with `exec`. Otherwise a signal to npm would end only the
 * intermediate shell. On Windows, exec.cmd stands in for that command.
 */
export function becomeNode(args: readonly string[]): void {
  const child = spawn(process.execPath, args, { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    let passedOnAt = Number.NEGATIVE_INFINITY;
    process.on(signal, () => {
      const alreadyDelivered = signal !== 'SIGTERM' && (onWindows || process.stdin.isTTY);
      if (alreadyDelivered || performance.now() - passedOnAt < 1_000) return;
      passedOnAt = performance.now();
      child.kill(signal);
    });
  }
  child.once('error', (error) => {
    process.stderr.write(`${error.message}\n`);
    process.exitCode = 127;
  });
  child.once('exit', (code, signal) => {
    if (signal === null) {
      process.exitCode = code;
      return;
    }
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}
