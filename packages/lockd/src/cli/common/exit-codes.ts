import { constants } from 'node:os';

/** Exit codes. They follow sysexits.h where it has a code. */
export const EXIT = {
  ok: 0,
  /** `run`: the lock could not be acquired (-E changes this code). Other commands: the request failed. */
  failed: 1,
  /** Invalid usage or configuration. */
  usage: 64,
  /**
   * No node responds, there is no leader, the credentials are refused, or the endpoints belong to different clusters.
   */
  unavailable: 69,
  /** A bug in lockd: please report it with the log. */
  internal: 70,
  /** A port is in use, or cannot be listened on. */
  listen: 71,
  /** The data directory is used by another process, comes from a later version, or cannot be written. */
  dataDirectory: 73,
  /**
   * The storage failed while the node ran, because the device is full or broken. A new start recovers from the data
   * that is there.
   */
  storage: 74,
  /** `run`: the lock was lost while the command ran, and the command was killed. */
  lockLost: 75,
  /** `run`: the command cannot be executed, or is not found. */
  notExecutable: 126,
  notFound: 127,
} as const;

/** Signals that ask a command to stop. */
export const INTERRUPTIONS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Returns the exit code with which a shell reports that a signal ended a command. */
export function exitCodeFor(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

export const EXIT_CODES_HELP = `
Exit codes:
    0  success
    1  failure; for "run": the lock is busy (-E changes this code)
   64  invalid usage or configuration
   69  no node responds, there is no leader ("status": only with --check), the
       credentials are missing or not accepted, or the endpoints belong to
       different clusters
   70  a bug in lockd: please report it with the log
   71  a port is in use, or cannot be bound
   73  the data directory is in use by another process, or cannot be used
   74  the storage failed while the node was running; restart it to recover
   75  run: the command was stopped, because the lock was lost or no node responded
  126  run: the command cannot be executed (127: it is not found)
  134  the node ran out of heap memory
  Otherwise "run" exits with the command's exit code, or 128 + N if signal N killed it.`;

/** Makes the command print a message and exit with the given code. */
export class CommandFailure extends Error {
  override readonly name = 'CommandFailure';
  readonly exitCode: number;

  constructor(message: string, exitCode: number) {
    super(message);
    this.exitCode = exitCode;
  }
}
