import { printable } from '../protocol/index.ts';
import { type LockdError, LockLost } from './errors.ts';

interface Runtime {
  readonly process?: {
    readonly emitWarning?: (message: string, options: { readonly type: string; readonly code: string }) => void;
  };
}

/** The default for `onReleaseError`. Warns only of losses, which the program hears of in no other way. */
export function warnOfLoss(error: unknown): void {
  if (!(error instanceof LockLost)) return;
  warnOf(error, 'Another holder may have run at the same time.');
}

/** Emits an error that no call can report as a process warning. Does nothing outside Node. */
export function warnOf({ message, code }: LockdError, consequence: string): void {
  (globalThis as Runtime).process?.emitWarning?.(`${message}. ${consequence}`, { type: 'LockdWarning', code });
}

const MAX_REMEMBERED = 100;
const warned = new Set<string>();

/** Warns of a mistake in the program, once for each `key` and for at most 100 keys. Does nothing outside Node. */
export function warnOnce(message: string, key: string = message): void {
  if (warned.has(key) || warned.size >= MAX_REMEMBERED) return;
  warned.add(key);
  // The stack of an error has several lines.
  const lines = message.split('\n').map((line) => printable(line));
  (globalThis as Runtime).process?.emitWarning?.(lines.join('\n'), { type: 'LockdWarning', code: 'LOCKD_INVALID' });
}
