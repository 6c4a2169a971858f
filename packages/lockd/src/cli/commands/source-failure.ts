import { RecoverySourceError } from '../../backup/recovery-source.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';

/** Ends the command where a backup or a data directory cannot be used. */
export function sourceFailure(error: unknown): never {
  throw error instanceof RecoverySourceError ? new CommandFailure(error.message, EXIT.dataDirectory) : error;
}
