import { RecoverySourceError } from '../../backup/recovery-source.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';

/** Rethrows the error of an unusable backup or data directory with its exit code. */
export function sourceFailure(error: unknown): never {
  throw error instanceof RecoverySourceError ? new CommandFailure(error.message, EXIT.dataDirectory) : error;
}
