import { connect, createServer, type Server, type Socket } from 'node:net';
import { after, monotonicNs } from '../clock.ts';
import type { Random } from '../random.ts';

/**
 * What a directed link does with bytes.
 * - `open`: passes them on in order, after `delayMs` plus up to `jitterMs`.
 * - `silence`: holds them back until the link opens again, as in a partition that is shorter than TCP's timeouts.
 * - `reset`: ends its connections with RST, and new ones at once.
 */
export interface LinkState {
  readonly mode: 'open' | 'silence' | 'reset';
  readonly delayMs: number;
  readonly jitterMs: number;
}

/** Traffic counters of one direction of a proxied link. They show whether a fault had any effect. */
export interface LinkCounters {
  readonly passedBytes: number;
  /** How many bytes `silence` has held back. */
  readonly withheldBytes: number;
  /** How many connections a fault has ended or refused. */
  readonly resets: number;
}

const OPEN: LinkState = { mode: 'open', delayMs: 0, jitterMs: 0 };
/** How many bytes the proxy buffers for one direction of a connection before it pauses the source socket. */
const MAX_HELD_BYTES = 1 << 20;

/**
 * TCP proxies for all connections of a run, through which network faults are injected. Each connecting process (dialer)
 * has its own listener for each target. The two directions of a connection are separate links, so a one-way fault works
 * whichever side connected.
 */
export class Network {
  readonly #random: Random;
  readonly #states = new Map<string, LinkState>();
  readonly #counters = new Map<string, { passedBytes: number; withheldBytes: number; resets: number }>();
  readonly #connections = new Set<ProxiedConnection>();
  readonly #servers = new Set<Server>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Opens a port at which `dialer` reaches `target`. Resolves to the port. */
  listen(
    dialer: string,
    target: string,
    address: { readonly host: string; readonly port: number },
    host: string = '127.0.0.1',
  ): Promise<number> {
    return this.#serve(() => dialer, target, address, host);
  }

  /**
   * Opens one port at which all nodes reach `target`, for an address that they share, such as one in the log.
   * `dialerOf` identifies who opened a connection. If it returns `undefined`, the connection is refused.
   */
  listenForAll(
    dialerOf: (socket: Socket) => string | undefined,
    target: string,
    address: { readonly host: string; readonly port: number },
    host: string = '127.0.0.1',
  ): Promise<number> {
    return this.#serve(dialerOf, target, address, host);
  }

  async #serve(
    dialerOf: (socket: Socket) => string | undefined,
    target: string,
    address: { readonly host: string; readonly port: number },
    host: string,
  ): Promise<number> {
    const server = createServer({ pauseOnConnect: true }, (near) => {
      const dialer = dialerOf(near);
      if (dialer === undefined) {
        near.on('error', () => {});
        near.resetAndDestroy();
        return;
      }
      const up = this.state(dialer, target);
      const down = this.state(target, dialer);
      if (up.mode === 'reset' || down.mode === 'reset') {
        this.#count(dialer, target).resets++;
        near.resetAndDestroy();
        return;
      }
      const connection = new ProxiedConnection(this, dialer, target, near, address);
      this.#connections.add(connection);
      connection.onEnd = () => this.#connections.delete(connection);
      // During a partition the connection attempt must not reach the target, so connect only if both directions are
      // open.
      if (up.mode === 'open' && down.mode === 'open') connection.dial();
    });
    this.#servers.add(server);
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(0, host, resolve);
    });
    server.on('error', () => {});
    return (server.address() as { port: number }).port;
  }

  state(from: string, to: string): LinkState {
    return this.#states.get(`${from}>${to}`) ?? OPEN;
  }

  counters(from: string, to: string): LinkCounters {
    return { ...this.#count(from, to) };
  }

  /** Changes the state of one direction of a link. If it reopens after `silence`, the buffered bytes are delivered. */
  set(from: string, to: string, change: Partial<LinkState>): void {
    const before = this.state(from, to);
    const state = { ...before, ...change };
    this.#states.set(`${from}>${to}`, state);
    for (const connection of this.#connections) {
      if (!connection.uses(from, to)) continue;
      if (state.mode === 'reset') connection.reset();
      else if (before.mode === 'silence' && state.mode === 'open') connection.reopened(from);
    }
  }

  /** Ends the connections between `a` and `b` with RST on both sides. New ones work. Returns how many it ended. */
  cut(a: string, b: string): number {
    return this.#each(a, b, (connection) => connection.reset());
  }

  /**
   * Passes on `bytes` more bytes from `from`, then cuts the connections. So the receiver has only a part of a frame.
   */
  cutWithinFrame(from: string, to: string, bytes: number): number {
    return this.#each(from, to, (connection) => connection.cutAfter(from, bytes));
  }

  /** Makes the connections half-open: the side of `gone` gets an RST, while `other` notices nothing until `heal`. */
  halfOpen(gone: string, other: string): number {
    return this.#each(gone, other, (connection) => connection.leaveHalfOpen(gone));
  }

  /**
   * Reopens the given links, or all, and resets their half-open connections. With `reset`, connections in `silence`
   * mode are reset too, instead of delivering their buffered bytes.
   */
  heal(
    options: { readonly reset?: boolean; readonly links?: readonly (readonly [from: string, to: string])[] } = {},
  ): void {
    const links = options.links ?? [...this.#states.keys()].map((link) => link.split('>') as [string, string]);
    for (const [from, to] of links) {
      if (options.reset === true && this.state(from, to).mode === 'silence') this.cut(from, to);
      if (this.#states.has(`${from}>${to}`)) this.set(from, to, OPEN);
      this.#states.delete(`${from}>${to}`);
    }
    for (const connection of this.#connections) {
      if (
        connection.isHalfOpen &&
        (options.links === undefined || options.links.some(([a, b]) => connection.uses(a, b)))
      )
        connection.reset();
    }
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.reset();
    await Promise.all(
      [...this.#servers].map((server) => new Promise<void>((resolve) => server.close(() => resolve()))),
    );
    this.#servers.clear();
  }

  /** @internal Counts bytes that a link has passed on. */
  passed(from: string, to: string, bytes: number): void {
    this.#count(from, to).passedBytes += bytes;
  }

  /** @internal Counts bytes that a link holds back. */
  withheld(from: string, to: string, bytes: number): void {
    this.#count(from, to).withheldBytes += bytes;
  }

  /** @internal Counts a connection that a fault has ended or refused. */
  wasReset(from: string, to: string): void {
    this.#count(from, to).resets++;
  }

  /** @internal Returns the delay, including jitter, for bytes that are sent on this link now. */
  delayMs(from: string, to: string): number {
    const { delayMs, jitterMs } = this.state(from, to);
    return delayMs === 0 && jitterMs === 0 ? 0 : delayMs + this.#random.next() * jitterMs;
  }

  #each(a: string, b: string, act: (connection: ProxiedConnection) => void): number {
    const affected = [...this.#connections].filter((connection) => connection.uses(a, b));
    for (const connection of affected) act(connection);
    return affected.length;
  }

  #count(from: string, to: string): { passedBytes: number; withheldBytes: number; resets: number } {
    const link = `${from}>${to}`;
    return this.#counters.getOrInsertComputed(link, () => ({ passedBytes: 0, withheldBytes: 0, resets: 0 }));
  }
}

/** One proxied connection: the accepted socket, and the corresponding socket to the target. */
class ProxiedConnection {
  onEnd = (): void => {};
  isHalfOpen = false;
  readonly #network: Network;
  readonly #dialer: string;
  readonly #target: string;
  readonly #near: Socket;
  readonly #address: { readonly host: string; readonly port: number };
  #far: Socket | undefined;
  #up: Direction | undefined;
  #down: Direction | undefined;
  #isOver = false;

  constructor(
    network: Network,
    dialer: string,
    target: string,
    near: Socket,
    address: { readonly host: string; readonly port: number },
  ) {
    this.#network = network;
    this.#dialer = dialer;
    this.#target = target;
    this.#near = near;
    this.#address = address;
    near.setNoDelay(true);
    near.on('error', () => {});
    near.on('close', () => this.#ended());
  }

  uses(a: string, b: string): boolean {
    return (this.#dialer === a && this.#target === b) || (this.#dialer === b && this.#target === a);
  }

  dial(): void {
    const far = connect({ ...this.#address, noDelay: true });
    this.#far = far;
    let isConnected = false;
    far.on('error', () => {
      // The target refused the connection, so the dialer must see a refusal too.
      if (!isConnected) this.#near.resetAndDestroy();
    });
    far.on('close', () => this.#ended());
    far.once('connect', () => {
      isConnected = true;
      this.#up = new Direction(this.#network, this.#dialer, this.#target, this.#near, far, () => this.reset());
      this.#down = new Direction(this.#network, this.#target, this.#dialer, far, this.#near, () => this.reset());
    });
  }

  reset(): void {
    if (this.#isOver) return;
    this.#network.wasReset(this.#dialer, this.#target);
    this.#near.resetAndDestroy();
    this.#far?.resetAndDestroy();
    this.#ended();
  }

  reopened(from: string): void {
    // The connection was accepted during a partition and never reached the target. Reset it, so that the dialer
    // retries.
    if (this.#far === undefined) {
      this.reset();
      return;
    }
    (from === this.#dialer ? this.#up : this.#down)?.resume();
  }

  cutAfter(from: string, bytes: number): void {
    const direction = from === this.#dialer ? this.#up : this.#down;
    if (direction === undefined) this.reset();
    else direction.cutAfter(bytes);
  }

  leaveHalfOpen(gone: string): void {
    if (this.#isOver || this.isHalfOpen) return;
    this.isHalfOpen = true;
    this.#network.wasReset(this.#dialer, this.#target);
    this.#up?.discard();
    this.#down?.discard();
    if (gone === this.#dialer) this.#near.resetAndDestroy();
    else this.#far?.resetAndDestroy();
  }

  #ended(): void {
    if (this.#isOver) return;
    // One side of a half-open connection was closed on purpose. Keep the other side open until it closes too.
    if (this.isHalfOpen && !(this.#near.destroyed && (this.#far?.destroyed ?? true))) return;
    this.#isOver = true;
    this.#up?.stop();
    this.#down?.stop();
    // Use `end()` first, so that bytes that were already forwarded are still delivered.
    if (!this.#near.destroyed) this.#near.end();
    if (this.#far !== undefined && !this.#far.destroyed) this.#far.end();
    const near = this.#near;
    const far = this.#far;
    after(1000, () => {
      near.destroy();
      far?.destroy();
    });
    this.onEnd();
  }
}

/** Forwards bytes from one socket to the other, and holds, delays or cuts them according to the link's state. */
class Direction {
  readonly #network: Network;
  readonly #from: string;
  readonly #to: string;
  readonly #source: Socket;
  readonly #sink: Socket;
  readonly #cut: () => void;
  #held: Buffer[] = [];
  readonly #delayed: Buffer[] = [];
  #heldBytes = 0;
  #lastDueNs = 0;
  #bytesUntilCut: number | undefined;
  #isStopped = false;
  #isDiscarding = false;

  constructor(network: Network, from: string, to: string, source: Socket, sink: Socket, cut: () => void) {
    this.#network = network;
    this.#from = from;
    this.#to = to;
    this.#source = source;
    this.#sink = sink;
    this.#cut = cut;
    source.on('data', (chunk: Buffer) => this.#take(chunk));
    source.on('end', () => {
      if (!this.#isStopped && this.#held.length === 0) sink.end();
    });
    sink.on('drain', () => this.#readOn());
    source.resume();
  }

  resume(): void {
    const held = this.#held;
    this.#held = [];
    this.#heldBytes = 0;
    for (const chunk of held) this.#take(chunk);
    this.#readOn();
  }

  cutAfter(bytes: number): void {
    this.#bytesUntilCut = bytes;
  }

  discard(): void {
    this.#isDiscarding = true;
    this.#held = [];
    this.#source.resume();
  }

  stop(): void {
    this.#isStopped = true;
    this.#held = [];
  }

  #take(chunk: Buffer): void {
    if (this.#isStopped || this.#isDiscarding) return;
    if (this.#network.state(this.#from, this.#to).mode === 'silence') {
      this.#network.withheld(this.#from, this.#to, chunk.length);
      this.#held.push(chunk);
      this.#heldBytes += chunk.length;
      if (this.#heldBytes >= MAX_HELD_BYTES) this.#source.pause();
      return;
    }
    const delayMs = this.#network.delayMs(this.#from, this.#to);
    const nowNs = monotonicNs();
    if (delayMs === 0 && this.#delayed.length === 0) {
      this.#pass(chunk);
      return;
    }
    // Later bytes never overtake earlier ones.
    this.#lastDueNs = Math.max(this.#lastDueNs, nowNs + delayMs * 1e6);
    this.#heldBytes += chunk.length;
    if (this.#heldBytes >= MAX_HELD_BYTES) this.#source.pause();
    // Timers may fire out of order, so each one forwards the oldest queued chunk instead of its own.
    this.#delayed.push(chunk);
    after((this.#lastDueNs - nowNs) / 1e6, () => {
      const first = this.#delayed.shift();
      if (first === undefined) return;
      this.#heldBytes -= first.length;
      this.#readOn();
      this.#pass(first);
    });
  }

  #pass(chunk: Buffer): void {
    if (this.#isStopped || this.#isDiscarding || this.#sink.destroyed) return;
    if (this.#bytesUntilCut !== undefined) {
      const part = chunk.subarray(0, this.#bytesUntilCut);
      this.#bytesUntilCut -= part.length;
      this.#network.passed(this.#from, this.#to, part.length);
      if (this.#bytesUntilCut > 0) {
        this.#sink.write(part);
        return;
      }
      // Delay the reset, so that the partial frame arrives first.
      this.#isDiscarding = true;
      this.#sink.write(part, () => after(20, this.#cut));
      return;
    }
    this.#network.passed(this.#from, this.#to, chunk.length);
    if (!this.#sink.write(chunk)) this.#source.pause();
  }

  #readOn(): void {
    if (!this.#isStopped && this.#heldBytes < MAX_HELD_BYTES && !this.#sink.writableNeedDrain) this.#source.resume();
  }
}
