import { type Chance, Cuts, type SimulatedProcess, type World } from '@lockd/raft/testing';
import { SimulatedSocket } from './simulated-socket.ts';

/** The owner of a socket: a process on a host. Simulated network partitions separate hosts, not processes. */
export interface Party {
  readonly host: string;
  readonly process: SimulatedProcess;
  /** Whether events for this process may settle promises. */
  readonly usesPromises: boolean;
}

/** A simulated process that listens for connections, with the callbacks that accept them. */
export interface Listening extends Party {
  /** Chooses one of the offered subprotocols. */
  readonly choose: (offered: readonly string[]) => string;
  readonly onSocket: (socket: SimulatedSocket) => void;
}

/** Counts what happens to streams, by a description in words. */
export interface StreamCounters {
  add(what: string): void;
}

/** The latency and packet loss of simulated connections while no fault is injected. Times are in microseconds. */
export interface StreamShape {
  readonly minDelayUs: number;
  readonly maxDelayUs: number;
  /** Share of segments, in a thousand, that are lost and sent again. Everything behind such a segment waits. */
  retransmitPerMille: number;
  extraDelayUs: number;
}

/** Time until a lost segment arrives, as with TCP. */
const RETRANSMIT_MIN_US = 200_000;
const RETRANSMIT_MAX_US = 1_000_000;
const SOON_US = 100_000;
/** Time after which a host that does not answer is dialled again. */
const DIAL_AGAIN_US = 1_000_000;
/** After this time the dial has failed. */
const DIAL_TIMEOUT_US = 10_000_000;

/** One direction of a stream. Bytes arrive in order. They may be late, and a cut holds them back until it is mended. */
export interface Direction {
  readonly from: string;
  readonly to: string;
  lastArrivalUs: number;
  /** Segments that arrived at a cut, in order. */
  held: (() => void)[];
}

/**
 * A simulated network with TCP-like streams between hosts. A partition silently delays all data until it is healed.
 * Only data of closed connections is lost. The connections of a process that exits are closed, but those of a machine
 * that loses power are not. Sending on a closed connection causes a reset.
 */
export class Internet {
  readonly #world: World;
  readonly #chance: Chance;
  readonly #counters: StreamCounters;
  readonly shape: StreamShape;
  readonly #listeners = new Map<string, Listening>();
  readonly #hosts = new Set<string>();
  readonly #cuts = new Cuts();
  /** Pairs of hosts between which new connections are refused. */
  readonly #refusals = new Cuts();
  readonly #dark = new Set<string>();
  /** Additional delay of all that a host sends (`HOST>`) or receives (`>HOST`), in microseconds. */
  readonly #lags = new Map<string, number>();
  readonly #sockets = new Set<SimulatedSocket>();
  readonly #held = new Set<Direction>();

  constructor(world: World, chance: Chance, shape: StreamShape, counters: StreamCounters) {
    this.#world = world;
    this.#chance = chance;
    this.shape = shape;
    this.#counters = counters;
  }

  listen(address: string, listening: Listening): void {
    this.#listeners.set(address, listening);
    this.#hosts.add(listening.host);
  }

  /** Begins to connect. `to` is the host that has `address`. */
  dial(from: Party, to: string, address: string, offered: readonly string[] = ['']): SimulatedSocket {
    const socket = new SimulatedSocket(this, from, to);
    this.#sockets.add(socket);
    this.#knock(socket, to, address, offered, this.#world.nowUs + DIAL_TIMEOUT_US);
    return socket;
  }

  /** The process has ended. If `how` is `dark`, its machine has failed too, so its peers are not notified. */
  ended(process: SimulatedProcess, how: 'closed' | 'dark'): void {
    for (const [address, { process: listener }] of this.#listeners)
      if (listener === process) this.#listeners.delete(address);
    for (const socket of [...this.#sockets]) {
      if (socket.party.process !== process) continue;
      if (how === 'dark') {
        this.#dark.add(socket.party.host);
        this.forget(socket);
        socket.vanish();
      } else socket.closeByKernel();
    }
  }

  wentDark(host: string): void {
    this.#dark.add(host);
  }

  /** The machine runs again. Senders now get answers to what they sent while it was dark. */
  lit(host: string): void {
    if (this.#dark.delete(host)) this.#release((direction) => direction.to === host);
  }

  /** Cuts one direction between two hosts. Returns a function that mends this cut, but no other one. */
  cut(from: string, to: string): () => void {
    const mend = this.#cuts.cut(from, to);
    return () => {
      if (mend()) this.#release((direction) => direction.from === from && direction.to === to);
    };
  }

  /** Mends all cuts of this host. Everything that was held back arrives soon. */
  mendHost(host: string): void {
    this.#cuts.mendHost(host);
    this.#release((direction) => direction.from === host || direction.to === host, SOON_US);
  }

  mendAll(): void {
    this.#cuts.mendAll();
    this.#refusals.mendAll();
    this.#release(() => true);
  }

  /** Refuses new connections until the returned function is called. */
  refuse(from: string, to: string): () => void {
    return this.#refusals.cut(from, to);
  }

  /** Sets the additional delay of all that the host sends (`out`) or receives (`in`). */
  lag(host: string, direction: 'in' | 'out', us: number): void {
    const key = direction === 'out' ? `${host}>` : `>${host}`;
    if (us === 0) this.#lags.delete(key);
    else this.#lags.set(key, us);
  }

  /**
   * Ends every connection between two hosts at once, and notifies both sides. Returns the number of ends that `one`
   * had.
   */
  reset(one: string, other: string): number {
    let count = 0;
    for (const socket of [...this.#sockets]) {
      if (socket.party.host !== one || socket.remoteHost !== other) continue;
      count += 1;
      socket.breakBothEnds();
    }
    return count;
  }

  // For sockets --------------------------------------------------------------------------------------

  /** Calls `arrive` when a segment that is sent now has arrived, after everything before it. */
  carry(direction: Direction, arrive: () => void): void {
    let atUs = this.#world.nowUs + this.#delayUs() + this.#lagUs(direction);
    if (this.shape.retransmitPerMille > 0 && this.#chance.perMille(this.shape.retransmitPerMille)) {
      this.#counters.add('segment sent again');
      atUs += this.#chance.between(RETRANSMIT_MIN_US, RETRANSMIT_MAX_US);
    }
    atUs = Math.max(atUs, direction.lastArrivalUs);
    direction.lastArrivalUs = atUs;
    this.#world.at(atUs, () => this.#comeOver(direction, arrive));
  }

  /** Calls `arrive` when a reset has arrived. It may overtake other segments, and is lost in a cut. */
  carryReset(direction: Direction, arrive: () => void): void {
    this.#world.in(this.#delayUs(), () => {
      if (!this.#isBlocked(direction)) arrive();
    });
  }

  forget(socket: SimulatedSocket): void {
    this.#sockets.delete(socket);
  }

  inUs(delayUs: number, run: () => void): void {
    this.#world.in(delayUs, run);
  }

  /** To be called after events that may have settled promises. */
  touch(): void {
    this.#world.touch();
  }

  // --------------------------------------------------------------------------------------------------

  #comeOver(direction: Direction, arrive: () => void): void {
    if (direction.held.length > 0 || this.#isBlocked(direction)) {
      if (direction.held.length === 0) this.#counters.add('stream held by a cut');
      direction.held.push(arrive);
      this.#held.add(direction);
    } else arrive();
  }

  #isBlocked({ from, to }: Direction): boolean {
    return this.#cuts.has(from, to) || this.#dark.has(to);
  }

  #release(matches: (direction: Direction) => boolean, withinUs = RETRANSMIT_MAX_US): void {
    for (const direction of [...this.#held]) {
      if (!matches(direction)) continue;
      this.#world.in(this.#chance.between(1, withinUs), () => {
        if (this.#isBlocked(direction)) return;
        const { held } = direction;
        direction.held = [];
        this.#held.delete(direction);
        for (const arrive of held) arrive();
      });
    }
  }

  #lagUs({ from, to }: Direction): number {
    return this.#lags.size === 0 ? 0 : (this.#lags.get(`${from}>`) ?? 0) + (this.#lags.get(`>${to}`) ?? 0);
  }

  #delayUs(): number {
    const { minDelayUs, maxDelayUs, extraDelayUs } = this.shape;
    return this.#chance.between(minDelayUs, maxDelayUs) + (extraDelayUs > 0 ? this.#chance.below(extraDelayUs) : 0);
  }

  #knock(socket: SimulatedSocket, to: string, address: string, offered: readonly string[], untilUs: number): void {
    this.#world.in(this.#delayUs(), () => {
      if (socket.hasEnded) return;
      if (this.#isBlocked({ ...socket.outgoing, to }) || this.#isBlocked(socket.incoming)) {
        this.#world.in(DIAL_AGAIN_US, () => {
          if (this.#world.nowUs > untilUs) socket.break('no answer');
          else this.#knock(socket, to, address, offered, untilUs);
        });
        return;
      }
      const listening = this.#listeners.get(address);
      if (listening === undefined || this.#refusals.has(socket.party.host, to)) {
        this.#counters.add('connection refused');
        this.#world.in(this.#delayUs(), () => socket.break('refused'));
        return;
      }
      listening.process.arrive(() => {
        const other = new SimulatedSocket(this, listening, socket.party.host);
        this.#sockets.add(other);
        socket.meet(other, listening.choose(offered));
        listening.onSocket(other);
      });
    });
  }
}
