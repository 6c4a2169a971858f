import { REQUEST_VALID_MS } from '../../cluster/timing.ts';
import type { Clock } from '../../support/clock.ts';
import type { FrameSocket } from '../../support/frame-socket.ts';

const TIMEOUT_MS = 2000;
/** A port that was not reached is dialled again after this time. */
const RETRY_MS = 500;
const MAX_ADDRESSES = 256;
/**
 * New addresses are dialled one after another, because a burst of TLS handshakes, and of the joins that follow them,
 * would delay the leader's commits. An address that does not respond delays the next one by at most this long.
 */
const MAX_DELAY_MS = 500;

/** The result of dialing an instance's peer port. `portProblem` is absent until an attempt has failed. */
export interface PortCheck {
  readonly isReached: boolean;
  readonly portProblem?: string | undefined;
}

/**
 * Lets the leader check that an instance accepts connections on its peer port. An open peer connection does not prove
 * that, because the instance may have dialed it. Voters whose ports are all blocked could not reach each other.
 */
export class PeerPortChecks {
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly #dial: (address: string) => FrameSocket;
  /** The checks by peer address. `endedMs` is infinite while an attempt is in progress. */
  readonly #checks = new Map<string, { readonly result: PortCheck; readonly endedMs: number }>();
  /** The last address that was dialled for the first time. */
  #newest: { readonly address: string; readonly atMs: number } | undefined;

  constructor(clock: Pick<Clock, 'nowMs' | 'after'>, dial: (address: string) => FrameSocket) {
    this.#clock = clock;
    this.#dial = dial;
  }

  /** Returns the last result for this peer address, and starts an attempt if one is due. Call it until it succeeds. */
  check(address: string): PortCheck {
    const nowMs = this.#clock.nowMs();
    // An older result may be that of another instance, which had this address.
    for (const [other, { endedMs }] of this.#checks)
      if (nowMs - endedMs >= REQUEST_VALID_MS) this.#checks.delete(other);
    const last = this.#checks.get(address);
    const result = last?.result ?? { isReached: false };
    const isDue = last === undefined ? this.#admitsNew(nowMs) : nowMs - last.endedMs >= RETRY_MS;
    if (isDue && !result.isReached) {
      if (last === undefined) this.#newest = { address, atMs: nowMs };
      this.#checks.set(address, { result, endedMs: Number.POSITIVE_INFINITY });
      this.#attempt(address);
    }
    return result;
  }

  #admitsNew(nowMs: number): boolean {
    if (this.#checks.size >= MAX_ADDRESSES) return false;
    if (this.#newest === undefined || nowMs - this.#newest.atMs >= MAX_DELAY_MS) return true;
    return this.#checks.get(this.#newest.address)?.endedMs !== Number.POSITIVE_INFINITY;
  }

  #attempt(address: string): void {
    let socket: FrameSocket | undefined;
    let hasEnded = false;
    const end = (portProblem?: string): void => {
      if (hasEnded) return;
      hasEnded = true;
      cancelTimeout();
      const result = { isReached: portProblem === undefined, portProblem };
      this.#checks.set(address, { result, endedMs: this.#clock.nowMs() });
      socket?.terminate();
    };
    const cancelTimeout = this.#clock.after(TIMEOUT_MS, () => end('no response'));
    try {
      socket = this.#dial(address);
    } catch (error) {
      end((error as Error).message);
      return;
    }
    socket.on('open', () => end());
    socket.on('error', ({ message }) => end(message));
    socket.on('close', () => end('the connection was closed'));
  }
}
