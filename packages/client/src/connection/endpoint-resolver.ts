import { thrownText } from '../support/thrown.ts';
/** Minimum time between two lookups of the endpoints. */
export const RESOLVE_INTERVAL_MS = 500;
/**
 * An endpoint lookup that takes longer than this no longer delays the next one. Its result is still used, unless a
 * newer one has arrived.
 */
const RESOLVE_TIMEOUT_MS = 5000;

export interface EndpointResolverOwner {
  /** Called with a non-empty list. After a failure, the previous list stays in use. */
  onResolved(endpoints: readonly string[]): void;
  onResolveFailed(reason: string): void;
}

/** Resolves endpoints that come from DNS or from a function, whenever the connector needs another node. */
export class EndpointResolver {
  readonly #owner: EndpointResolverOwner;
  readonly #resolve: () => Promise<readonly string[]>;
  #nextAtMs = Number.NEGATIVE_INFINITY;
  #started = 0;
  #finished = 0;

  constructor(owner: EndpointResolverOwner, resolve: () => Promise<readonly string[]>) {
    this.#owner = owner;
    this.#resolve = resolve;
  }

  /** Starts an endpoint lookup, unless one is running or has just run. Never calls the owner synchronously. */
  refresh(nowMs: number): void {
    if (nowMs < this.#nextAtMs) return;
    this.#nextAtMs = nowMs + RESOLVE_TIMEOUT_MS;
    const attempt = ++this.#started;
    const finish = (report: () => void): void => {
      if (attempt < this.#finished) return;
      this.#finished = attempt;
      if (attempt === this.#started) this.#nextAtMs = nowMs + RESOLVE_INTERVAL_MS;
      report();
    };
    this.#resolve().then(
      (endpoints) => finish(() => this.#owner.onResolved(endpoints)),
      (error: unknown) => finish(() => this.#owner.onResolveFailed(thrownText(error))),
    );
  }
}
