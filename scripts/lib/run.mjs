import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { readJson, root } from './root.mjs';

const onWindows = process.platform === 'win32';

const binary = (name) => join(root, 'node_modules', '.bin', onWindows ? `${name}.cmd` : name);

/**
 * Returns the arguments for `spawn` and its relatives. On Windows, npm and the installed tools are .cmd files, which
 * only a shell can start, and Node.js quotes nothing for a shell.
 * @type {(command: string, args: string[], options: object) => [string, string[], object]}
 */
export function portable(command, args, options) {
  if (!onWindows || command === process.execPath) return [command, args, options];
  // A plain word stays unquoted: npm.cmd cannot find its own folder if it is started as "npm".
  const words = [command, ...args].map((word) => (/^[\w@.:/\\-]+$/.test(word) ? word : `"${word}"`));
  return [words.join(' '), [], { ...options, shell: true }];
}

/**
 * Runs a command, by default in the root. Resolves to its exit code, or to 127 if it cannot be started. With `onOutput`
 * the output is not shown, but passed to that function.
 */
export function run(command, args, { cwd = root, env = {}, stdio, onOutput } = {}) {
  const output = onOutput === undefined ? 'inherit' : 'pipe';
  return new Promise((resolve) => {
    const options = { cwd, env: { ...process.env, ...env }, stdio: stdio ?? ['ignore', output, output] };
    const child = spawn(...portable(command, args, options));
    child.once('error', (error) => {
      process.stderr.write(`${command}: ${error.message}\n`);
      resolve(127);
    });
    child.stdout?.on('data', onOutput);
    child.stderr?.on('data', onOutput);
    child.once('close', (code, signal) => resolve(code ?? (signal === 'SIGINT' ? 130 : 143)));
  });
}

/** Runs an installed tool (`tsc`, `vitest`, …). */
export function tool(name, args, options) {
  return run(binary(name), args, options);
}

/** Runs an installed tool, and shows its output only if it fails. */
export async function quietTool(name, args) {
  const output = [];
  const code = await tool(name, args, { onOutput: (chunk) => output.push(chunk) });
  if (code !== 0) process.stderr.write(Buffer.concat(output));
  return code;
}

/** Runs the version of pnpm that tools/package.json names. npx downloads it on first use. */
export function pnpm(args, options) {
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
export function becomeNode(args) {
  const child = spawn(process.execPath, args, { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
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
