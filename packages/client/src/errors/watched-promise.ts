/**
 * A promise that records whether the program awaits it. `await` calls `then` on a subclass of Promise, one microtask
 * later, but not on a plain promise.
 */
export class WatchedPromise<Value> extends Promise<Value> {
  #isAwaited = false;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  /** Whether the promise was awaited or given a handler. */
  get isAwaited(): boolean {
    return this.#isAwaited;
  }

  /** Prevents an unhandled rejection, without counting as `await`. */
  markHandled(): void {
    void super.then(undefined, () => {});
  }

  // oxlint-disable-next-line unicorn/no-thenable -- this is a promise
  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    this.#isAwaited = true;
    return super.then(onFulfilled, onRejected);
  }
}
