import type { ConnectionOptions } from 'node:tls';
import type { AdminAnswer, Hello, RawMessage, ServerMessage } from '@lockd/client/protocol';

type Named<Name extends ServerMessage[0]> = Extract<ServerMessage, readonly [Name, ...unknown[]]>;

/** The default subprotocol is JSON. `origin` sets the Origin header, as a browser does. */
type DialOptions = ConnectionOptions & { readonly subprotocol?: string; readonly origin?: string | undefined };

/** A protocol client that sends messages verbatim, including those that the SDK would never send. */
export class RawClient {
  /** Unread messages. After a call of `exchange`, messages go to its callback instead. */
  readonly received: ServerMessage[];
  /** Set by `connect`. */
  readonly welcome: Named<'welcome'>[1];
  readonly closeCode: number | undefined;
  /** Aborts when the connection has closed. */
  readonly signal: AbortSignal;
  private constructor();
  /** Connects without sending a hello. */
  static dial(url: string, options?: DialOptions): Promise<RawClient>;
  /** Connects, sends a hello, and waits for the welcome: by default for `WAIT_MS`. */
  static connect(
    url: string,
    hello?: Partial<Hello>,
    options?: DialOptions & { readonly timeoutMs?: number },
  ): Promise<RawClient>;
  send(...messages: (readonly unknown[])[]): void;
  sendFrame(frame: string | Uint8Array): void;
  /** Sends one frame, and passes all messages to `take` until the next exchange. Rejects if the connection closes. */
  exchange<Result>(
    messages: readonly (readonly unknown[])[],
    take: (message: RawMessage, done: (result: Result) => void, fail: (error: Error) => void) => void,
  ): Promise<Result>;
  /** Waits for the oldest unread message of this type, and consumes it. */
  next<Name extends ServerMessage[0]>(name: Name, matches?: (message: Named<Name>) => boolean): Promise<Named<Name>>;
  /** Resolves to the close code. */
  closed(): Promise<number>;
  /** Opens a session, and resolves to its ID. */
  open(nonce: string, ttlMs?: number): Promise<number>;
  /** Terminates the connection without a close frame. */
  drop(): void;
  close(): void;
}

/**
 * Sends an admin request to one node only. Resolves to undefined if the node does not respond within `timeoutMs`
 * (`WAIT_MS`), or closes the connection first. The request may then have been executed or not.
 */
export function askAdmin(url: string, op: string, args?: object, timeoutMs?: number): Promise<AdminAnswer | undefined>;
