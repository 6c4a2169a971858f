import { printable, thrownText } from '../protocol/index.ts';
import { type LockdError, LockLost } from './errors.ts';

interface Runtime {
  readonly console?: { warn(message: string): void };
  readonly process?: {
    readonly emitWarning?: (message: string, options: { readonly type: string; readonly code?: string }) => void;
  };
}

/**
 * The default for `onReleaseError`. Warns only of lost locks, because nothing else reports those to the application.
 */
export function warnOfLoss(error: unknown): void {
  if (!(error instanceof LockLost)) return;
  warnOf(error, 'Another holder may have run at the same time.');
}

/** Emits an error that no call can report as a process warning. Does nothing outside Node. */
export function warnOf({ message, code }: LockdError, consequence: string): void {
  (globalThis as Runtime).process?.emitWarning?.(`${message}. ${consequence}`, { type: 'LockdWarning', code });
}

/** Emits an error of the program's own code as a process warning, or outside Node on the console. */
export function warnOfError(what: string, error: unknown): void {
  warn(`${what}: ${thrownText(error, 'stack')}`);
}

/** The default for `onListenerError`. Warns once for each error. Unlike an event emitter, it does not crash the process. */
export function warnOfListenerError(error: unknown): void {
  const message = `a client event listener threw an error (set \`onListenerError\` to handle it): ${thrownText(error, 'stack')}`;
  if (isFirst(message)) warn(message, 'LOCKD_INVALID');
}

/** The codes of the warnings about a schedule. docs/reference/jobs.md explains them. */
export type ScheduleWarning =
  `LOCKD_SCHEDULE_${'AMBIGUOUS' | 'GAP' | 'LONG_RUN' | 'MISMATCH' | 'NEW_CLUSTER' | 'REPLACED' | 'UNRECORDED'}`;

export type WarnOfSchedule = (code: ScheduleWarning, predicate: string) => void;

/** Returns a function that warns about the schedule `name`, once for each code. */
export function scheduleWarner(name: string): WarnOfSchedule {
  const codes = new Set<ScheduleWarning>();
  return (code, predicate) => {
    if (codes.has(code)) return;
    codes.add(code);
    warn(`the schedule ${JSON.stringify(name)} ${predicate}`, code);
  };
}

function warn(text: string, code?: string): void {
  const message = printableLines(text);
  const { process, console } = globalThis as Runtime;
  if (process?.emitWarning === undefined) console?.warn(message);
  else process.emitWarning(message, { type: 'LockdWarning', ...(code !== undefined && { code }) });
}

/** Escapes unprintable characters line by line, so that a stack trace keeps its line breaks. */
function printableLines(text: string): string {
  return text.replace(/[^\n]+/g, (line) => printable(line));
}

const MAX_REMEMBERED = 100;
const warned = new Set<string>();

function isFirst(key: string): boolean {
  if (warned.has(key) || warned.size >= MAX_REMEMBERED) return false;
  warned.add(key);
  return true;
}

/** Warns of a mistake in the program, once for each `key` and for at most 100 keys. Does nothing outside Node. */
export function warnOnce(message: string, key: string = message): void {
  if (!isFirst(key)) return;
  (globalThis as Runtime).process?.emitWarning?.(printableLines(message), {
    type: 'LockdWarning',
    code: 'LOCKD_INVALID',
  });
}
