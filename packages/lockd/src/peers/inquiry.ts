import { tlsFailureOf } from '@lockd/client/node';
import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { PeerHello } from './handshake.ts';
import { PeerLink } from './peer-link.ts';

/**
 * The `PeerHello.to` value that requests only the receiver's handshake. No node has this name, so the receiver answers
 * and keeps no connection.
 */
export const INQUIRY = '';

export type InquiryResult =
  | { readonly type: 'hello'; readonly hello: PeerHello }
  /** The WebSocket opened, but the node sent no handshake: it refused the request, is stopping, or is frozen. */
  | { readonly type: 'connected' }
  | { readonly type: 'failed'; readonly reason: string; readonly code?: string | undefined };

export type InquiryListener = (hello: PeerHello | undefined, hasOtherTls?: boolean) => void;

/** Whether a server has answered, but without TLS, or with certificates that do not match this node's. */
export function hasOtherTls(result: InquiryResult): boolean {
  if (result.type !== 'failed') return false;
  const failure = tlsFailureOf({ code: result.code, message: '' });
  // EPROTO covers many errors of OpenSSL.
  return result.code === 'EPROTO' || (failure !== undefined && failure !== 'reset');
}

/**
 * Fetches the handshake of the node at a peer address, on a separate connection. Calls `done` once, asynchronously,
 * within `PEER_LIMITS.handshakeTimeoutMs`. Ignore the result after calling `cancel`.
 */
export function inquire(
  address: string,
  ownHello: () => PeerHello,
  { dial, clock }: { readonly dial: (address: string) => FrameSocket; readonly clock: Clock },
  done: (result: InquiryResult) => void,
): { cancel(): void } {
  let socket: FrameSocket;
  try {
    socket = dial(address);
  } catch (error) {
    return { cancel: clock.after(0, () => done({ type: 'failed', reason: String(error) })) };
  }
  let result: InquiryResult | undefined;
  const link = new PeerLink(socket, false, undefined, clock, {
    onConnected: () => {
      result = { type: 'connected' };
      link.sendHello({ ...ownHello(), probe: true, to: INQUIRY });
    },
    onHello: (_link, hello) => {
      result = { type: 'hello', hello };
      link.goodbye('only asking');
    },
    onFrame: () => {},
    onRefused: () => {},
    onSent: () => {},
    onEnd: () => done(result ?? { type: 'failed', reason: link.failure ?? 'no answer', code: link.failureCode }),
  });
  return { cancel: () => link.cut() };
}
