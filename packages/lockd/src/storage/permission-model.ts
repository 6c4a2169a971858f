import { NodeStartError, withCauses } from './node-error.ts';

const DENIED_CODES = new Set<unknown>(['ERR_ACCESS_DENIED', 'ERR_DLOPEN_DISABLED']);

/** Whether the permission model of Node.js has caused this error. */
export function isDeniedByPermissionModel(error: unknown): boolean {
  return process.permission !== undefined && withCauses(error).some(({ code }) => DENIED_CODES.has(code));
}

/**
 * Returns an error that names the permission model as the cause. The original error may blame the directory or the
 * disk.
 */
export function permissionModelError(cause: unknown): NodeStartError {
  const message =
    'lockd cannot run a node under the permission model of Node.js, because a node needs a worker thread, a native addon and fsync. Start this process without --permission. An application that needs that flag can use connect from lockd/client, with standalone nodes';
  return new NodeStartError('configuration', message, cause);
}
