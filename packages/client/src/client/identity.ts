import { canonicalName, type Hello, LIMITS } from '../protocol/index.ts';
import { shortened } from '../support/printable.ts';
import { nodeModule } from '../time/node-module.ts';

interface Process {
  readonly pid: number;
  readonly argv: readonly string[];
  readonly execArgv: readonly string[];
}

/**
 * If Node.js runs with one of these flags, there is no script file, and `argv[1]` is a user argument, which may be a
 * secret.
 */
const EVALUATES = /^(?:-e|-p|-pe|--eval|--print)(?:=|$)/;

/** Returns the program, host and pid of this process, or undefined in a browser. */
export function ownIdentity(): Hello['identity'] {
  const process = nodeModule<Process>('node:process');
  if (process === undefined) return undefined;
  const short = (text: string): string => shortened(canonicalName(text), LIMITS.maxIdentityLength);
  const script = process.execArgv.some((option) => EVALUATES.test(option)) ? undefined : process.argv[1];
  const program = (script === '-' ? undefined : script)?.split(/[\\/]/).at(-1) ?? 'node';
  return { program: short(program), host: short(hostname()), pid: process.pid };
}

function hostname(): string {
  try {
    return nodeModule<{ hostname(): string }>('node:os')?.hostname() ?? '';
  } catch {
    // A sandbox may forbid reading the host name.
    return '';
  }
}
