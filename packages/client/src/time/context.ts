import { nodeModule } from './node-module.ts';

/**
 * Runs an action in a captured async context. Without it, a listener would see the `AsyncLocalStorage` data of
 * whichever call created the client's timer or socket.
 */
export type InContext = <Value>(action: () => Value) => Value;

/** Captures the current async context. */
export type KeepContext = () => InContext;

interface AsyncHooks {
  readonly AsyncResource?: new (type: string) => { readonly runInAsyncScope: InContext };
}

const AsyncResource = nodeModule<AsyncHooks>('node:async_hooks')?.AsyncResource;
const KeptContext =
  AsyncResource &&
  class extends AsyncResource {
    /** Jest reports every resource without this method as an open handle. */
    hasRef(): boolean {
      return false;
    }
  };

/** Like `AsyncLocalStorage.snapshot`. Captures nothing where the runtime has no async context. */
export function keptContext(): InContext {
  if (KeptContext === undefined) return (action) => action();
  const context = new KeptContext('LockdContext');
  return (action) => context.runInAsyncScope(action);
}
