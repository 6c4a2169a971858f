import {
  type ClientMessage,
  codecFor,
  PROTOCOL_VERSION,
  REPLY,
  type ServerMessage,
  TYPE,
  type Welcome,
} from '@lockd/client/protocol';
import type { SimulatedProcess, World } from '@lockd/raft/testing';
import { clientUrlOf, type Internet, type Party, type SimulatedSocket } from 'lockd/service';
import { workloadTime } from './workload-time.ts';

const TIMEOUT_MS = 1500;
const SUBPROTOCOL = 'lockd.v1.json';

/**
 * A raw wire protocol connection to a node. It sends `hello` on connecting, and lets callers await specific messages.
 */
export class RawLink {
  readonly #socket: SimulatedSocket;
  readonly #time: ReturnType<typeof workloadTime>;
  readonly #codec = codecFor(SUBPROTOCOL);
  readonly #onMessage: (message: ServerMessage) => void;
  readonly #waiting: {
    readonly kinds: readonly string[];
    readonly resolve: (message: ServerMessage | undefined) => void;
  }[] = [];
  #welcome: Welcome | undefined;
  #isClosed = false;

  /** `onMessage` is called with every message, before any pending `next()` resolves. */
  constructor(
    world: World,
    internet: Internet,
    process: SimulatedProcess,
    { host, node }: { readonly host: string; readonly node: string },
    onMessage: (message: ServerMessage) => void = () => undefined,
  ) {
    const party: Party = { host, process, usesPromises: true };
    const socket = internet.dial(party, node, clientUrlOf(node), [SUBPROTOCOL]);
    this.#socket = socket;
    this.#time = workloadTime(world, process, () => 1);
    this.#onMessage = onMessage;
    socket.on('open', () =>
      this.send([
        'hello',
        { version: PROTOCOL_VERSION, client: 'raw', credentials: null, clusterId: null, sessions: [] },
      ]),
    );
    socket.on('message', (data: Buffer) => {
      for (const message of (this.#codec?.decode(data.toString()) ?? []) as unknown as ServerMessage[]) {
        if (message[TYPE] === 'welcome') this.#welcome = message[REPLY.welcome.welcome];
        this.#onMessage(message);
        this.#settle((kinds) => kinds.includes(message[TYPE]), message);
      }
    });
    socket.on('close', () => {
      this.#isClosed = true;
      this.#settle(() => true, undefined);
    });
  }

  /** The log index that the node reported in its welcome message. */
  get index(): number {
    return this.#welcome?.index ?? 0;
  }

  async isWelcome(): Promise<boolean> {
    return this.#welcome !== undefined || (await this.next('welcome')) !== undefined;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Sends all messages in one frame. */
  send(...messages: readonly ClientMessage[]): void {
    const codec = this.#codec;
    if (codec !== undefined && !this.#isClosed) this.#socket.send(codec.encode(messages));
  }

  request(message: ClientMessage, ...kinds: readonly string[]): Promise<ServerMessage | undefined> {
    this.send(message);
    return this.next(...kinds);
  }

  /**
   * Resolves to the next message of one of these types, or to `undefined` after a timeout or if the connection closes.
   */
  next(...kinds: readonly string[]): Promise<ServerMessage | undefined> {
    if (this.#isClosed) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const waiting = { kinds, resolve };
      this.#waiting.push(waiting);
      this.#time.after(TIMEOUT_MS, () => {
        const at = this.#waiting.indexOf(waiting);
        if (at >= 0) this.#waiting.splice(at, 1);
        resolve(undefined);
      });
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#socket.close();
  }

  #settle(matches: (kinds: readonly string[]) => boolean, message: ServerMessage | undefined): void {
    for (const waiting of [...this.#waiting]) {
      if (!matches(waiting.kinds)) continue;
      this.#waiting.splice(this.#waiting.indexOf(waiting), 1);
      waiting.resolve(message);
    }
  }
}
