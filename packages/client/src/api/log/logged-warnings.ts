import { addWarningLog, emitProcessWarning, type WarningLog } from '../../warnings/warn.ts';
import { adaptLogger } from './log-adapter.ts';
import type { Logger } from './logger.ts';

type WarningLogger = Pick<Logger, 'warn'>;

/** Writes warnings to `log`. One that it fails to write becomes a process warning. */
export function warningLogOf(log: WarningLogger): WarningLog {
  return (code, text) => {
    attemptToLog(() => adaptLogger(log as Logger).warn(text, { code })).catch(() => emitProcessWarning(code, text));
  };
}

/** Writes the warnings that belong to no client to `log`, until the returned function is called. */
export function logWarnings(log: WarningLogger | undefined): () => void {
  return log === undefined ? () => {} : addWarningLog(log, warningLogOf(log));
}

/** Calls the application's logger at once. It may throw, or return a promise that rejects. */
export function attemptToLog(write: () => unknown): Promise<unknown> {
  return new Promise((resolve) => resolve(write()));
}
