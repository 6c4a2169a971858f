import { type FrameSocket, SOCKET_OPEN } from '../support/frame-socket.ts';
import type { Direction, Internet, Party } from './internet.ts';

/** Bytes that the kernel buffers before the sender sees backpressure. */
const KERNEL_BUFFER_BYTES = 262_144;
/** After this time, a side that has closed the connection stops waiting for a response. */
const CLOSE_TIMEOUT_US = 30_000_000;

const CONNECTING = 0;
const CLOSING = 2;
const CLOSED = 3;

const REFUSED = Object.assign(new Error('connection refused'), { code: 'ECONNREFUSED' });

interface Listeners {
  readonly open: (() => void)[];
  readonly message: ((data: unknown, isBinary: boolean) => void)[];
  readonly error: ((error: Error) => void)[];
  readonly close: (() => void)[];
}

/** One end of a stream between two simulated processes, with the events of `ws`. */
export class SimulatedSocket implements FrameSocket {
  readonly party: Party;
  readonly remoteHost: string;
  readonly outgoing: Direction;
  readyState: number = CONNECTING;
  /** The subprotocol that both sides agreed on when the connection opened. */
  protocol = '';
  /** Why the connection ended, in words. */
  reason = 'the connection was closed';
  readonly #internet: Internet;
  #remote: SimulatedSocket | undefined;
  readonly #listeners: Listeners = { open: [], message: [], error: [], close: [] };
  #underwayBytes = 0;
  /** Whether the connection has ended at the TCP level. The process may still have earlier frames to read. */
  #isDead = false;

  constructor(internet: Internet, party: Party, remoteHost: string) {
    this.#internet = internet;
    this.party = party;
    this.remoteHost = remoteHost;
    this.outgoing = { from: party.host, to: remoteHost, lastArrivalUs: 0, held: [] };
  }

  get incoming(): Direction {
    return this.#remote?.outgoing ?? { from: this.remoteHost, to: this.party.host, lastArrivalUs: 0, held: [] };
  }

  get hasEnded(): boolean {
    return this.#isDead;
  }

  get bufferedAmount(): number {
    return Math.max(0, this.#underwayBytes - KERNEL_BUFFER_BYTES);
  }

  on(event: keyof Listeners, listener: (...args: never[]) => void): void {
    (this.#listeners[event] as ((...args: never[]) => void)[]).push(listener);
  }

  send(frame: Uint8Array | string, onTaken?: () => void): void {
    if (this.readyState !== SOCKET_OPEN) return;
    const isBinary = typeof frame !== 'string';
    // Copy the frame, as a network does: the two sides must not share memory.
    const data = Buffer.from(frame as string);
    this.#underwayBytes += data.length;
    // Call `onTaken` only if the frame did not fit into the kernel buffer at once.
    const isTakenAtOnce = this.bufferedAmount === 0;
    this.#internet.carry(this.outgoing, () => {
      this.#underwayBytes -= data.length;
      if (!isTakenAtOnce && onTaken !== undefined) this.#dispatch(onTaken);
      this.#remote?.arrives(data, isBinary);
    });
  }

  close(): void {
    if (this.readyState === CONNECTING) this.terminate();
    if (this.readyState !== SOCKET_OPEN) return;
    this.readyState = CLOSING;
    this.#internet.carry(this.outgoing, () => this.#remote?.othersGoodbye());
    this.#internet.inUs(CLOSE_TIMEOUT_US, () => this.break('closed'));
  }

  terminate(): void {
    if (this.readyState === CLOSED) return;
    const remote = this.#remote;
    if (remote !== undefined && !this.#isDead) this.#internet.carryReset(this.outgoing, () => remote.break('reset'));
    this.break('terminated');
    this.readyState = CLOSED;
  }

  // From the network -----------------------------------------------------------------------------------

  /** Completes the handshake after the server has accepted the connection. `other` is the server's socket. */
  meet(other: SimulatedSocket, protocol: string): void {
    this.#remote = other;
    other.#remote = this;
    other.readyState = SOCKET_OPEN;
    other.protocol = protocol;
    this.#internet.carry(other.outgoing, () => {
      if (this.#isDead) {
        other.resetFromAfar();
        return;
      }
      this.#dispatch(() => {
        if (this.readyState !== CONNECTING) return;
        this.readyState = SOCKET_OPEN;
        this.protocol = protocol;
        for (const listener of this.#listeners.open) listener();
      });
    });
  }

  arrives(data: Buffer, isBinary: boolean): void {
    if (this.#isDead) {
      this.#remote?.resetFromAfar();
      return;
    }
    this.#dispatch(() => {
      if (this.readyState === CLOSED) return;
      for (const listener of this.#listeners.message) listener(data, isBinary);
    });
  }

  /** The other side has closed the connection, and everything that it sent before has arrived. */
  othersGoodbye(): void {
    if (this.#isDead) return;
    const remote = this.#remote;
    if (remote !== undefined) this.#internet.carry(this.outgoing, () => remote.break('closed'));
    this.break('closed by the other side');
  }

  /** The process has ended. Its kernel notifies the other side, after everything that was sent before. */
  closeByKernel(): void {
    const remote = this.#remote;
    if (remote !== undefined && !this.#isDead) this.#internet.carry(this.outgoing, () => remote.break('reset'));
    this.#end('its process has ended');
    this.readyState = CLOSED;
  }

  /** The machine has failed, so the other side is not notified. */
  vanish(): void {
    this.#isDead = true;
    this.readyState = CLOSED;
  }

  breakBothEnds(): void {
    this.#remote?.break('reset');
    this.break('reset');
  }

  /** Ends the connection, and notifies this side. */
  break(reason: string): void {
    if (this.#isDead) return;
    this.#end(reason);
    this.#dispatch(() => {
      this.readyState = CLOSED;
      if (reason === 'refused') for (const listener of this.#listeners.error) listener(REFUSED);
      for (const listener of this.#listeners.close) listener();
    });
  }

  /** Delivers a TCP reset to this side, because it sent data on a connection that the other side has ended. */
  resetFromAfar(): void {
    const remote = this.#remote;
    if (this.#isDead || remote === undefined) return;
    this.#internet.carryReset(remote.outgoing, () => this.break('reset'));
  }

  #end(reason: string): void {
    this.#isDead = true;
    this.reason = reason;
    this.#internet.forget(this);
  }

  #dispatch(run: () => void): void {
    const { process, usesPromises } = this.party;
    process.arrive(() => {
      run();
      if (usesPromises) this.#internet.touch();
    });
  }
}
