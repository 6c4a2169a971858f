import type { Clock } from '../../support/clock.ts';
import type { FrameSocket } from '../../support/frame-socket.ts';

const TIMEOUT_MS = 2000;
/** A port that was not reached is dialled again after this time. */
const RETRY_MS = 500;
/** The instance repeats its request sooner than this. Later, another one may have the address. */
const RESULT_VALID_MS = 2000;
const MAX_ADDRESSES = 256;

/** `portProblem` is absent until the first attempt has failed. */
export interface PortCheck {
  readonly isReached: boolean;
  readonly portProblem?: string | undefined;
}

/**
 * The leader's check that an instance accepts connections at its peer port. A link does not show that, because the
 * instance may have dialled it. Instances whose ports are all blocked could not continue the cluster.
 */
export class PeerPortChecks {
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly #dial: (address: string) => FrameSocket;
  /** By peer address. `endedMs` is infinite during an attempt. */
  readonly #checks = new Map<string, { readonly result: PortCheck; readonly endedMs: number }>();

  constructor(clock: Pick<Clock, 'nowMs' | 'after'>, dial: (address: string) => FrameSocket) {
    this.#clock = clock;
    this.#dial = dial;
  }

  /** Returns the last result for this peer address, and starts an attempt if one is due. */
  check(address: string): PortCheck {
    const nowMs = this.#clock.nowMs();
    for (const [other, { endedMs }] of this.#checks) if (nowMs - endedMs >= RESULT_VALID_MS) this.#checks.delete(other);
    const last = this.#checks.get(address);
    const result = last?.result ?? { isReached: false };
    const isDue = last === undefined ? this.#checks.size < MAX_ADDRESSES : nowMs - last.endedMs >= RETRY_MS;
    if (isDue && !result.isReached) {
      this.#checks.set(address, { result, endedMs: Number.POSITIVE_INFINITY });
      this.#attempt(address);
    }
    return result;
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
