import { jsonLines, runCli } from '@lockd/testkit';

export interface CliResult {
  readonly exitCode: number;
  /** The output of the command: one JSON value for each line. */
  readonly lines: readonly Readonly<Record<string, unknown>>[];
  readonly stderr: string;
}

/** Runs `lockd ARGS… -o json` as an operator would. */
export async function lockd(...args: readonly string[]): Promise<CliResult> {
  const { code, stdout, stderr } = await runCli([...args, '-o', 'json'], process.env, { timeoutMs: Infinity });
  return { exitCode: code ?? 1, lines: jsonLines(stdout), stderr };
}

/** Runs `lockd ARGS… -o json` and throws if it fails. Resolves to the last line. */
export async function lockdOrThrow(...args: readonly string[]): Promise<Readonly<Record<string, unknown>>> {
  const { exitCode, lines, stderr } = await lockd(...args);
  const last = lines[lines.length - 1];
  if (exitCode !== 0 || last === undefined)
    throw new Error(`lockd ${args.join(' ')} ended with ${exitCode}: ${JSON.stringify(last) ?? ''} ${stderr}`);
  return last;
}
