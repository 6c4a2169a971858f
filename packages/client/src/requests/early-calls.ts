import { type LockdError, overloadedError } from '../errors/errors.ts';

/** Called without an error when the call may proceed. */
type Resume = (error?: LockdError) => void;

/**
 * Calls that wait until a client which connects in the background is ready: it has a session, so it knows the cluster
 * level, and it has checked the cluster IDs of its endpoints. Lock requests wait in their session's queue instead.
 */
export class EarlyCalls {
  /** The timeout of a call that has none of its own. */
  readonly timeoutMs: number;
  readonly #maxWaiting: number;
  readonly #waiting = new Set<Resume>();
  #failure: LockdError | undefined;

  constructor(options: { readonly requestTimeoutMs: number; readonly maxPending: number }) {
    this.timeoutMs = options.requestTimeoutMs;
    this.#maxWaiting = options.maxPending;
  }

  add(resume: Resume): void {
    if (this.#failure !== undefined) resume(this.#failure);
    else if (this.#waiting.size < this.#maxWaiting) this.#waiting.add(resume);
    else
      resume(
        overloadedError(
          `${this.#maxWaiting} calls are already waiting for the first connection: try again when the client has connected`,
        ),
      );
  }

  /** Returns whether the call was still waiting. */
  remove(resume: Resume): boolean {
    return this.#waiting.delete(resume);
  }

  /** Resumes all calls. With a `failure`, it fails them and all later ones. */
  end(failure?: LockdError): void {
    this.#failure = failure;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const resume of waiting) resume(failure);
  }
}
