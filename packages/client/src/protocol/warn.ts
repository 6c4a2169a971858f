import type { ErrorCode } from './error-codes.ts';
import { printable } from './printable.ts';
import type { WarningCode } from './warning-codes.ts';

interface Runtime {
  readonly console?: { warn(message: string): void };
  readonly process?: {
    readonly emitWarning?: (message: string, options: { readonly type: string; readonly code: string }) => void;
  };
}

/** For each code, so that many mistakes of one code cannot hide those of another. */
const MAX_KINDS = 100;
const warnedKinds = new Map<WarningCode, Set<string>>();

/**
 * Emits a process warning, or outside Node prints it on the console. An error that no call can report keeps its own
 * code. `stack` follows the message, and keeps its line breaks.
 */
export function warn(cause: WarningCode | { readonly code: ErrorCode }, message: string, stack?: string): void {
  const code = typeof cause === 'string' ? cause : cause.code;
  const lines = stack?.replace(/[^\n]+/g, (line) => printable(line));
  const text = lines === undefined ? printable(message) : `${printable(message)}: ${lines}`;
  const { process, console } = globalThis as Runtime;
  if (process?.emitWarning === undefined) console?.warn(`[${code}] LockdWarning: ${text}`);
  else process.emitWarning(text, { type: 'LockdWarning', code });
}

/** Warns once for each code and `kind` of mistake. A message that names a lock needs a `kind` that does not. */
export function warnOnce(code: WarningCode, message: string, kind: string = message, stack?: string): void {
  const kinds = warnedKinds.get(code) ?? new Set<string>();
  if (kinds.has(kind) || kinds.size >= MAX_KINDS) return;
  warnedKinds.set(code, kinds.add(kind));
  warn(code, message, stack);
}
