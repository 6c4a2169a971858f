/**
 * Runs an action in a captured async context. Without it, a listener would see the `AsyncLocalStorage` data of
 * whichever call created the client's timer or socket.
 */
export type InContext = <Value>(action: () => Value) => Value;

/** Captures the current async context. */
export type KeepContext = () => InContext;
