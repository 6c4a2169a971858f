import { LockdError } from '../errors/errors.ts';

export interface ReleaseTimeoutOptions {
  readonly releaseTimeoutMs: number;
  readonly onReleaseError: (error: unknown) => void;
  /** Called with errors thrown by `onReleaseError`. */
  readonly onListenerError: (error: unknown) => void;
}

/** How long a disposal or a close waits for its releases, and where those that fail are reported. */
export class ReleaseTimeout {
  readonly #options: ReleaseTimeoutOptions;

  constructor(options: ReleaseTimeoutOptions) {
    this.#options = options;
  }

  get ms(): number {
    return this.#options.releaseTimeoutMs;
  }

  /** The error for a release that has taken too long. */
  error(what: string, consequence: string, timeoutMs: number = this.ms): LockdError {
    const message = `${what} within ${timeoutMs} ms; ${consequence}`;
    return new LockdError('LOCKD_OUTCOME_UNKNOWN', message, { retryable: false, outcome: 'unknown' });
  }

  /** Calls `onReleaseError`. If that throws, calls `onListenerError`. */
  report(error: unknown): void {
    try {
      this.#options.onReleaseError(error);
    } catch (hookError) {
      this.#options.onListenerError(hookError);
    }
  }
}
