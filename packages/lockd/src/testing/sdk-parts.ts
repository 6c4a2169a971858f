import type { Clock, Connection, ConnectionHandler, Random, Transport } from '@lockd/client';
import type { Chance, SimulatedProcess, World } from '@lockd/raft/testing';
import type { Internet, Party } from './internet.ts';

/** Wall clock of a process when it starts, in milliseconds since 1970. */
const WALL_ORIGIN_MS = 1_700_000_000_000;
const BILLION = 1_000_000_000;

/** The clocks of a simulated client, for the SDK. */
export class ClientClock implements Clock {
  readonly #world: World;
  readonly #process: SimulatedProcess;
  /** Milliseconds by which the wall clock was set forward. */
  jumpedMs = 0;

  constructor(world: World, process: SimulatedProcess) {
    this.#world = world;
    this.#process = process;
  }

  now(): { readonly monotonicMs: number; readonly wallMs: number } {
    const monotonicMs = this.#process.nowMs();
    return { monotonicMs, wallMs: WALL_ORIGIN_MS + monotonicMs + this.#process.sleptMs + this.jumpedMs };
  }

  after(delayMs: number, callback: () => void): () => void {
    return this.#process.clock.after(delayMs, () => {
      callback();
      this.#world.touch();
    });
  }

  endOfTurn(callback: () => void): void {
    this.#process.clock.endOfTurn(callback);
  }
}

/** A seeded random source, for the SDK. */
export function clientRandom(chance: Chance): Random {
  return {
    next: () => chance.below(BILLION) / BILLION,
    secret: () =>
      Array.from({ length: 4 }, () =>
        (chance.below(65_536) * 65_536 + chance.below(65_536)).toString(16).padStart(8, '0'),
      ).join(''),
  };
}

/** Connects a client to the nodes that listen at `ws://HOST` or `ws://HOST:PORT`. */
export function simulatedTransport(
  internet: Internet,
  party: Party,
  subprotocols: readonly string[],
  onReceived?: () => void,
): Transport {
  return {
    open(endpoint: string, handler: ConnectionHandler): Connection {
      const socket = internet.dial(party, endpoint.replace(/^ws:\/\/|:\d+$/g, ''), endpoint, subprotocols);
      socket.on('open', () => handler.onOpen(socket.protocol));
      socket.on('message', (data: Buffer, isBinary: boolean) => {
        handler.onFrame(isBinary ? data : data.toString());
        onReceived?.();
      });
      socket.on('close', () => handler.onClose(socket.reason));
      return { send: (frame) => socket.send(frame), close: () => socket.close() };
    },
  };
}
