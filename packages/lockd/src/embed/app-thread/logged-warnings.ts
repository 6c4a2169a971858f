import { onWarning } from '@lockd/client/internal';
import { thrownText, warnOnce } from '@lockd/client/protocol';
import { type Logger, loggerOf } from '../../support/log.ts';
import { adaptLogger } from '../../support/log-adapter.ts';

/** By the logger as it was given, so that one which several clients share gets each warning once. */
const subscriptions = new Map<Logger, { readonly clients: Set<symbol>; readonly cancel: () => void }>();

/** Writes lockd's warnings to `log` too, until the returned function is called. */
export function logWarnings(log: Logger | undefined): () => void {
  // The process warning already appears on the console.
  if (log === undefined || log === console) return () => {};
  const subscription = subscriptions.get(log) ?? {
    clients: new Set(),
    cancel: onWarning((code, text) => void attempt(() => adaptLogger(log).warn(text, { code })).catch(() => {})),
  };
  const client = Symbol();
  subscription.clients.add(client);
  subscriptions.set(log, subscription);
  return () => {
    if (!subscription.clients.delete(client) || subscription.clients.size > 0) return;
    subscription.cancel();
    subscriptions.delete(log);
  };
}

/** Adapts the application's logger, so that its failure neither crashes the process nor interrupts a takeover. */
export function safeLogger(given: Logger): Logger {
  const log = adaptLogger(given);
  return loggerOf((level, message, fields) => {
    attempt(() => (fields === undefined ? log[level](message) : log[level](message, fields))).catch(
      (error: unknown) => {
        const problem = '`log` threw an error, so log lines are missing. Locks and jobs are not affected';
        warnOnce('LOCKD_INVALID', problem, problem, thrownText(error, 'stack'));
      },
    );
  });
}

/** Calls the application's logger at once. It may throw, or return a promise that rejects. */
function attempt(write: () => unknown): Promise<unknown> {
  return new Promise((resolve) => resolve(write()));
}
