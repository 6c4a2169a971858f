import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import { PROTOCOL_VERSION, SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK } from '@lockd/client/protocol';
import { Chance, type SimulatedDisk, SimulatedProcess } from '@lockd/raft/testing';
import type { NodeService } from '../../src/node/node-service.ts';
import { realClock } from '../../src/support/clock.ts';
import { createLogger } from '../../src/support/log.ts';
import { ClusterNode } from '../../src/testing/cluster-node.ts';
import { Internet, type Party } from '../../src/testing/internet.ts';
import { ClientClock, clientRandom, simulatedTransport } from '../../src/testing/sdk-parts.ts';
import { clientUrlOf } from '../../src/testing/simulated-node.ts';
import { VirtualTime } from '../../src/testing/virtual-time.ts';

const NAMES = ['n1', 'n2', 'n3'] as const;
/** The virtual time that a new cluster gets for its election and its first writes. */
const SETTLED_MS = 10_000;
const TIMEOUT_MS = 60_000;

interface Setup {
  readonly names?: readonly string[];
  readonly syncUs?: number;
}

interface RunningNode {
  readonly service: NodeService;
  readonly disk: SimulatedDisk;
  /** The node's log. */
  readonly lines: string[];
}

/**
 * Nodes, by default three, and their clients on a simulated network with a fixed one-way latency, called a hop. Apart
 * from timers and `syncUs`, nothing else takes time, so a duration in hops is a number of sequential messages.
 */
export class DistantNodes {
  readonly #hopMs: number;
  readonly #seed: number;
  readonly #setup: Required<Setup>;
  readonly #time: VirtualTime = new VirtualTime();
  readonly #internet: Internet;
  readonly #nodes = new Map<string, { readonly node: ClusterNode; readonly lines: string[] }>();
  #clients = 0;

  private constructor(hopMs: number, seed: number, setup: Setup) {
    this.#hopMs = hopMs;
    this.#seed = seed;
    this.#setup = { names: NAMES, syncUs: 0, ...setup };
    this.#internet = this.#network(Math.round(1000 * hopMs));
  }

  static async start(hopMs: number, seed = 1, setup: Setup = {}): Promise<DistantNodes> {
    const nodes = new DistantNodes(hopMs, seed, setup);
    for (const name of nodes.#setup.names) nodes.#start(name);
    await nodes.pass(SETTLED_MS);
    return nodes;
  }

  /** The name of the serving leader, if there is one. */
  get leader(): string | undefined {
    return [...this.#nodes].find(([, { node }]) => node.isServing)?.[0];
  }

  get nowUs(): number {
    return this.#time.nowUs;
  }

  /** Connects a client. `unreachable` is a node to which it cannot connect. */
  connect(unreachable?: string, options: ConnectOptions = {}): Promise<LockClient> {
    const party = this.#newParty();
    if (unreachable !== undefined) this.#internet.refuse(party.host, unreachable);
    return this.#connect(party, { endpoints: this.#setup.names.map(clientUrlOf), ...options }, () => this.#internet);
  }

  /** Connects a client that reaches this node without a delay, like that of an embedded member. */
  connectWithin(name: string, options: ConnectOptions = {}): Promise<LockClient> {
    const party = this.#newParty();
    const loopback = this.#network(0);
    const own = clientUrlOf(name);
    loopback.listen(own, {
      ...party,
      choose: () => SUBPROTOCOL_MSGPACK,
      onSocket: (socket) => this.node(name).service.acceptClient(socket, socket.protocol),
    });
    return this.#connect(party, { endpoints: [own], ...options }, (url) => (url === own ? loopback : this.#internet));
  }

  /** Sends an admin operation to a node, and resolves to the response. */
  admin(name: string, op: string, args: object): Promise<unknown> {
    const process = new SimulatedProcess('operator', this.#time, { originMs: 0, ratePpm: 0 });
    const party = { host: 'operator', process, usesPromises: true };
    const transport = simulatedTransport(this.#internet, party, [SUBPROTOCOL_JSON]);
    const answer = new Promise((resolve) => {
      const link = transport.open(clientUrlOf(name), {
        onOpen: () =>
          link.send(
            JSON.stringify([
              ['hello', { version: PROTOCOL_VERSION, client: 'test' }],
              ['admin', 1, op, args],
            ]),
          ),
        onFrame(frame) {
          for (const [type, , value] of JSON.parse(String(frame))) if (type === 'result') resolve(value);
        },
        onClose: resolve,
      });
    });
    this.#time.touch();
    return this.result(answer);
  }

  pass(ms: number): Promise<void> {
    return this.#time.pass(ms);
  }

  /** Resolves after that much virtual time. Unlike `pass`, it does not advance the time. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void new ClientClock(this.#time, this.#newParty().process).after(ms, resolve));
  }

  /** Lets time pass until `isDone` returns true, and returns the elapsed time in one-way network delays (hops). */
  async hopsUntil(isDone: () => boolean): Promise<number> {
    const begunUs = this.#time.nowUs;
    await this.#time.pass(TIMEOUT_MS, isDone);
    if (!isDone()) throw new Error('timed out after a minute of virtual time');
    return (this.#time.nowUs - begunUs) / 1000 / this.#hopMs;
  }

  /** Lets time pass until the promise has settled, and returns the elapsed time in one-way network delays (hops). */
  async hopsOf(promise: Promise<unknown>): Promise<number> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    const hops = await this.hopsUntil(() => isSettled);
    await promise;
    return hops;
  }

  /** Lets time pass until the promise has settled, and returns its result. */
  async result<Value>(promise: Promise<Value>): Promise<Value> {
    await this.hopsOf(promise);
    return promise;
  }

  /** Stops a node like `kill -9`. */
  kill(name: string): void {
    this.#nodes.get(name)?.node.kill();
  }

  /** Shuts a node down gracefully, as SIGTERM does. */
  async stop(name: string): Promise<void> {
    await this.node(name).service.stop('SIGTERM');
    this.kill(name);
  }

  node(name: string): RunningNode {
    const { node, lines = [] } = this.#nodes.get(name) ?? {};
    if (node?.service === undefined) throw new Error(`${name} is not running`);
    return { service: node.service, disk: node.disk, lines };
  }

  #network(hopUs: number): Internet {
    const shape = { minDelayUs: hopUs, maxDelayUs: hopUs, retransmitPerMille: 0, extraDelayUs: 0 };
    return new Internet(this.#time, Chance.of(this.#seed, 'internet'), shape, { add: () => {} });
  }

  #newParty(): Party {
    this.#clients += 1;
    const host = `client ${this.#clients}`;
    return { host, process: new SimulatedProcess(host, this.#time, { originMs: 0, ratePpm: 0 }), usesPromises: true };
  }

  #connect(party: Party, options: ConnectOptions, routeTo: (url: string) => Internet): Promise<LockClient> {
    return this.result(
      connect({
        ...options,
        transport: {
          open: (url, handler) => simulatedTransport(routeTo(url), party, [SUBPROTOCOL_MSGPACK]).open(url, handler),
        },
        clock: new ClientClock(this.#time, party.process),
        random: clientRandom(Chance.of(this.#seed, party.host)),
      }),
    );
  }

  #start(name: string): void {
    const lines: string[] = [];
    const clock = { ...realClock, wallMs: () => this.#time.nowUs / 1000 };
    const log = createLogger({ level: 'info', format: 'human', write: (line) => lines.push(line), clock });
    const parts = {
      time: this.#time,
      internet: this.#internet,
      seed: this.#seed,
      ...this.#setup,
      clusterLevel: undefined,
    };
    const node = new ClusterNode(name, parts, log);
    this.#nodes.set(name, { node, lines });
    node.start();
  }
}
