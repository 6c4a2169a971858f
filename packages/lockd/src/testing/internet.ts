import { type Chance, Cuts, type SimulatedProcess, type World } from '@lockd/raft/testing';
import { SimulatedSocket } from './simulated-socket.ts';

/** The owner of a socket: a process on a host. Simulated network partitions separate hosts, not processes. */
export interface Party {
  readonly host: string;
  readonly process: SimulatedProcess;
  /**
   * Whether the process runs promise-based code, whose callbacks the simulation must let run after each socket event.
   */
  readonly usesPromises: boolean;
}

/** A simulated process that listens for connections, with the callbacks that accept them. */
export interface Listening extends Party {
  /** Chooses one of the WebSocket subprotocols that the client offers. */
  readonly choose: (offered: readonly string[]) => string;
  readonly onSocket: (socket: SimulatedSocket) => void;
}

/** Counts network events, such as retransmissions, by their description. */
export interface StreamCounters {
  add(what: string): void;
}

/** The latency and packet loss of simulated connections while no fault is injected. Times are in microseconds. */
export interface StreamShape {
  readonly minDelayUs: number;
  readonly maxDelayUs: number;
  /** Packet loss, in segments per thousand. A lost segment is retransmitted, and delays all data behind it. */
  retransmitPerMille: number;
  extraDelayUs: number;
}

/** The range of the delay until a lost segment is retransmitted, as in TCP. */
const RETRANSMIT_MIN_US = 200_000;
const RETRANSMIT_MAX_US = 1_000_000;
const SOON_US = 100_000;
/** Time between connection attempts to a host that does not respond. */
const DIAL_AGAIN_US = 1_000_000;
/** Time after which connecting fails. */
const DIAL_TIMEOUT_US = 10_000_000;

/**
 * One direction of a stream. Data arrives in order, but may be late. A partition holds it back until the partition
 * heals.
 */
export interface Direction {
  readonly from: string;
  readonly to: string;
  lastArrivalUs: number;
  /** Segments that a partition is holding back, in order. */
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

  /**
   * Ends the sockets of a process that has exited. If `how` is `dark`, its machine has lost power, so its peers are not
   * notified.
   */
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

  /** Powers the host on again. Data that was sent to it while it was off is now delivered. */
  lit(host: string): void {
    if (this.#dark.delete(host)) this.#release((direction) => direction.to === host);
  }

  /** Blocks traffic from one host to another. Returns a function that removes this block, but no other one. */
  cut(from: string, to: string): () => void {
    const mend = this.#cuts.cut(from, to);
    return () => {
      if (mend()) this.#release((direction) => direction.from === from && direction.to === to);
    };
  }

  /** Heals all partitions of this host. Data that was held back arrives soon. */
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
   * Resets every connection between two hosts, and notifies both sides. Returns the number of sockets that were closed
   * on `one`.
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

  /** Calls `arrive` when a TCP reset has arrived. A reset may overtake other segments, and is lost in a partition. */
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

  /** Call this after an event that may have settled promises, so that the simulation lets their callbacks run. */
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
