import type { ClientMessage, RequestOf } from '@lockd/client/protocol';
import { entryOf, type OperationMessage, toCommand as operationCommand } from '../../src/requests/request-table.ts';
import { attachCommand, openCommand } from '../../src/requests/validation.ts';

/**
 * Converts a client message to a log command with the server's validation. The message is not parsed first, so its
 * fields may have any type.
 */
export function toCommand(
  message: readonly unknown[],
  epoch: number,
  level: number,
): ReturnType<typeof operationCommand> {
  if (message[0] === 'open') return openCommand(message as RequestOf<'open'>, 0);
  if (message[0] === 'attach') return attachCommand(message as RequestOf<'attach'>);
  const entry = typeof message[0] === 'string' ? entryOf(message as ClientMessage) : undefined;
  if (entry?.kind !== 'operation') return { code: 'LOCKD_PROTOCOL', message: 'no operation' };
  return operationCommand(entry, message as OperationMessage, epoch, level);
}
