import { onWarning } from '@lockd/client/internal';
import type { Logger } from '../../support/log.ts';
import { adaptLogger } from '../../support/log-adapter.ts';

/** By the logger as it was given, so that one which several clients share gets each warning once. */
const subscriptions = new Map<Logger, { readonly clients: Set<symbol>; readonly cancel: () => void }>();

/** Writes lockd's warnings to `log` too, until the returned function is called. */
export function logWarnings(log: Logger | undefined): () => void {
  // The process warning already appears on the console.
  if (log === undefined || log === console) return () => {};
  const subscription = subscriptions.get(log) ?? {
    clients: new Set(),
    cancel: onWarning((code, text) => ignoreFailure(() => adaptLogger(log).warn(text, { code }))),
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

/** Calls the application's logger at once. It may throw, or return a promise that rejects. */
export function ignoreFailure(write: () => unknown): void {
  new Promise((resolve) => resolve(write())).catch(() => {});
}
