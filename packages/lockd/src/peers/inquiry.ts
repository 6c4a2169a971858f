import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { PeerHello } from './handshake.ts';
import { PeerLink } from './peer-link.ts';

/**
 * `PeerHello.to` of an inquiry. No node has this name, so the receiver answers with its hello and opens no link.
 * Versions before 0.3.0 answer only if the sender has the name of one of their peers.
 */
export const INQUIRY = '';

export type InquiryResult =
  | { readonly type: 'hello'; readonly hello: PeerHello }
  /** The WebSocket opened, but no hello came: the node refused the inquiry, is stopping, or is frozen. */
  | { readonly type: 'connected' }
  | { readonly type: 'failed'; readonly reason: string };

/**
 * Asks the node at a peer address for its hello, on a connection of its own. Calls `done` once, after it has returned
 * and within `PEER_LIMITS.handshakeTimeoutMs`. After `cancel`, the result means nothing.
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
    onEnd: () => done(result ?? { type: 'failed', reason: link.failure ?? 'no answer' }),
  });
  return { cancel: () => link.cut() };
}
