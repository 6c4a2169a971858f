import { type ClientMessage, ProtocolError, parseClientMessage, type RawMessage } from '@lockd/client/protocol';
import { entryOf, type OperationMessage, toCommand as operationCommand } from '../../src/requests/request-table.ts';
import { attachCommand, openCommand } from '../../src/requests/validation.ts';

/** Converts a client message, whose fields may have any type, to a log command with the server's parser and validation. */
export function toCommand(raw: readonly unknown[], epoch: number, level: number): ReturnType<typeof operationCommand> {
  let message: ClientMessage | undefined;
  try {
    message = parseClientMessage([...raw] as RawMessage);
  } catch (error) {
    if (error instanceof ProtocolError) return { code: error.code, message: error.message };
    throw error;
  }
  if (message?.[0] === 'open') return openCommand(message, 0);
  if (message?.[0] === 'attach') return attachCommand(message);
  const entry = message && entryOf(message);
  if (entry?.kind !== 'operation') return { code: 'LOCKD_PROTOCOL', message: 'no operation' };
  return operationCommand(entry, message as OperationMessage, epoch, level);
}
