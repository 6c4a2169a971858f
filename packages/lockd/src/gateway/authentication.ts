/**
 * Decides who may use the client port, for WebSocket and HTTP alike. `ClientPolicy` checks the certificate and the
 * origin of a connection. `Authenticator` then checks the auth token, and returns the `Caller` of all requests.
 */
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import type { Caller } from '../requests/responder.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import type { ClientTokens } from './credentials.ts';
import { RefusalLog } from './refusal-log.ts';

/** What the listener knows about a new connection. */
export interface Arrival extends Pick<Caller, 'address' | 'certificate'> {
  /** Why the connection is refused. It is sent to the client. Undefined if it is not refused. */
  readonly refusal?: string | undefined;
  /**
   * Whether the connection came beyond the bound. Such an overflow connection cannot open a session or acquire a lock.
   * Default: false.
   */
  readonly isVisitor?: boolean | undefined;
}

/** The same for an HTTP request. */
export interface HttpArrival extends Arrival {
  /** The request's origin, if `--allow-origin` lists it. Only then may a web page of another origin read the response. */
  readonly allowedOrigin?: string | undefined;
}

export interface AuthenticatorDependencies {
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: MetricsRegistry;
  /** Undefined if clients need no auth token. */
  readonly clientTokens: ClientTokens | undefined;
}

export class Authenticator {
  readonly #tokens: ClientTokens | undefined;
  readonly #log: RefusalLog;
  readonly #refused: Counter;

  constructor({ clock, log, metrics, clientTokens }: AuthenticatorDependencies) {
    this.#tokens = clientTokens;
    this.#log = new RefusalLog(log, clock);
    this.#refused = metrics.counter(
      'lockd_refused_unauthorized_total',
      'Connections and HTTP requests refused because of their auth token, certificate or origin.',
    );
  }

  /** Returns the caller, or undefined if the node does not accept `credentials`. They are empty if the client sent none. */
  authenticate(
    { address, certificate }: Pick<Caller, 'address' | 'certificate'>,
    credentials: string,
    client: string,
  ): Caller | undefined {
    const token = this.#tokens?.nameOf(credentials);
    return this.#tokens !== undefined && token === undefined ? undefined : { address, certificate, client, token };
  }

  /** Counts and logs a refused client. */
  noteRefused({ address }: Pick<Caller, 'address'>): void {
    this.#refused.add();
    this.#log.refused(address);
  }
}
