/** One listener serves all callbacks, because Node.js warns of more than ten. */
const callbacks = new Set<() => void>();

/**
 * Calls `callback` once if the process runs out of work while its exit code reports a failure, unless the returned
 * function was called before. Does not keep the process alive.
 */
export function onFailedExit(callback: () => void): () => void {
  if (callbacks.size === 0) process.on('beforeExit', onBeforeExit);
  callbacks.add(callback);
  return () => remove(callback);
}

function onBeforeExit(): void {
  if (Number(process.exitCode ?? 0) === 0) return;
  for (const callback of [...callbacks]) {
    remove(callback);
    callback();
  }
}

function remove(callback: () => void): void {
  if (callbacks.delete(callback) && callbacks.size === 0) process.off('beforeExit', onBeforeExit);
}
