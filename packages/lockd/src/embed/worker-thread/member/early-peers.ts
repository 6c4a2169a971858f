import { EARLY_PEER_MS } from '../../../cluster/timing.ts';
import type { Clock } from '../../../support/clock.ts';
import { type FrameSocket, SOCKET_OPEN } from '../../../support/frame-socket.ts';

const MAX_HELD = 16;

/**
 * Keeps peer connections waiting that reach a joining instance before its node has started. All members dial a new
 * learner as soon as the leader adds it. If they were refused, each would repeat the TLS handshake several times, which
 * would slow its commits.
 */
export class EarlyPeers {
  readonly #clock: Pick<Clock, 'after'>;
  /** The paused sockets, each with the function that cancels its timeout. */
  readonly #held = new Map<FrameSocket, () => void>();

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  /** Pauses a socket that has just opened. Returns false if it cannot be held, and the caller must close it. */
  hold(socket: FrameSocket): boolean {
    if (socket.pause === undefined || this.#held.size >= MAX_HELD) return false;
    socket.pause();
    socket.on('error', () => {});
    const cancelTimeout = this.#clock.after(EARLY_PEER_MS, () => {
      this.#held.delete(socket);
      socket.terminate();
    });
    this.#held.set(socket, cancelTimeout);
    return true;
  }

  /** Passes each held socket that is still open to `accept`, and then resumes it. */
  release(accept: (socket: FrameSocket) => void): void {
    for (const [socket, cancelTimeout] of this.#held) {
      cancelTimeout();
      if (socket.readyState === SOCKET_OPEN) accept(socket);
      socket.resume?.();
    }
    this.#held.clear();
  }
}
