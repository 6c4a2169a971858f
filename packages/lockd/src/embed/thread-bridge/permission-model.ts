import { NodeStartError } from '../../storage/node-error.ts';

const DENIED_CODES = new Set<unknown>(['ERR_ACCESS_DENIED', 'ERR_DLOPEN_DISABLED']);
/** Matched against the message, because an error loses its `code` when it is copied from another thread. */
const DENIED_MESSAGE = /Permission Model|has been restricted|addons is disabled/i;
const MAX_CAUSES = 8;

/** Whether the permission model of Node.js has caused this error. */
export function isDeniedByPermissionModel(error: unknown): boolean {
  if (process.permission === undefined) return false;
  let cause = error as NodeJS.ErrnoException | undefined;
  for (let depth = 0; depth < MAX_CAUSES; depth++) {
    if (DENIED_CODES.has(cause?.code) || DENIED_MESSAGE.test(cause?.message ?? '')) return true;
    cause = cause?.cause as NodeJS.ErrnoException | undefined;
  }
  return false;
}

/**
 * Returns an error that names the permission model as the cause. The original error may recommend another directory,
 * which would not help.
 */
export function permissionModelError(cause: unknown): NodeStartError {
  const message =
    'lockd cannot run a node under the permission model of Node.js, because a node needs a worker thread, a native addon and fsync. Start this process without --permission or --experimental-permission, or run the nodes with the lockd command and use connect from lockd/client';
  return new NodeStartError('configuration', message, cause);
}
