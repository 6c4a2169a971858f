import { adaptLogger, attemptToLog } from '@lockd/client/node';
import { thrownText, warnOnce } from '@lockd/client/portable';
import { type Logger, loggerOf } from '../../support/log.ts';

/** Adapts the application's logger, so that its failure neither crashes the process nor interrupts a takeover. */
export function safeLogger(given: Logger): Logger {
  const log = adaptLogger(given);
  return loggerOf((level, message, fields) => {
    attemptToLog(() => (fields === undefined ? log[level](message) : log[level](message, fields))).catch(
      (error: unknown) => {
        const problem = '`log` threw an error, so log lines are missing. Locks and jobs are not affected';
        warnOnce('LOCKD_INVALID', problem, problem, thrownText(error, 'stack'));
      },
    );
  });
}
