/** Fastify's `close` returns a promise unless it gets a callback. */
interface Closable {
  close: (done?: (error: unknown) => void) => Promise<unknown> | undefined;
}

/**
 * Splits a `close()` of Fastify that a shutdown hook of NestJS calls, as Apollo's does. That call resolves when the
 * server has closed, and Fastify's plugins stay open until `resume`. NestJS runs no further hook until the call has
 * resolved, so a close handler cannot simply wait, and this replaces the public method instead.
 */
export class EarlyClose {
  readonly #app: Closable;
  readonly #close: Closable['close'];
  readonly #serverClosed = latch();
  readonly #resumed = latch();
  #closing: Promise<unknown> | undefined;
  #hasResumed = false;

  constructor(app: Closable) {
    this.#app = app;
    this.#close = app.close;
    app.close = (done) => this.#closeServer(done);
  }

  /** For the close handler between the server and the plugins. */
  async pause(): Promise<void> {
    this.#serverClosed.open();
    // A call from before the shutdown resolves only after the plugins, and a hook may wait for it.
    if (this.#closing !== undefined) await this.#resumed.opened;
  }

  resume(): void {
    if (this.#closing === undefined) this.#app.close = this.#close;
    this.#hasResumed = true;
    this.#resumed.open();
  }

  /** Follows `resume`. Rejects with the error of a plugin. */
  async finish(): Promise<void> {
    await this.#closing;
  }

  #closeServer(done?: (error: unknown) => void): Promise<unknown> | undefined {
    this.#closing ??= this.#close.call(this.#app);
    // The adapter's call follows `resume`, and must not fail for the earlier one. The race is needed because Fastify
    // skips the handler that calls `pause` if a `preClose` hook throws.
    const closed = this.#hasResumed
      ? Promise.allSettled([this.#closing]).then(() => {})
      : Promise.race([this.#serverClosed.opened, this.#closing]);
    if (done === undefined) return closed;
    void closed.then(() => done(null), done);
    return undefined;
  }
}

function latch(): { readonly opened: Promise<void>; open(): void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}
