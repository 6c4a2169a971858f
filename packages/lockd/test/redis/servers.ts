import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createConnection, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import { freePorts, LockdProcess, Subprocess, until } from '@lockd/testkit';
import { Redis } from 'ioredis';

/** Whether tests that need a real Redis are skipped. With CI_REQUIRE_ALL=1 they run anyway, and fail. */
export const LACKS_REDIS: boolean =
  spawnSync('redis-server', ['--version']).error !== undefined && process.env['CI_REQUIRE_ALL'] !== '1';
if (LACKS_REDIS) process.stderr.write('redis-server is not installed: the comparisons with Redis are skipped\n');

export interface RedisServer {
  readonly port: number;
  /** Connects a client to this server, or to a proxy for it at `port`. */
  connect(port?: number): Redis;
  signal(signal: NodeJS.Signals): void;
  stop(): Promise<void>;
}

/** Starts a Redis on loopback that stores nothing. */
export async function startRedis(): Promise<RedisServer> {
  const [port] = (await freePorts(1)) as [number];
  const server = new Subprocess('redis-server', [
    '--bind',
    '127.0.0.1',
    '--port',
    `${port}`,
    '--save',
    '',
    '--dir',
    tmpdir(),
  ]);
  await server.until('Redis to start', () => server.stdout.includes('Ready to accept connections'));
  const clients: Redis[] = [];
  return {
    port,
    signal: (signal) => void server.child.kill(signal),
    connect(through = port) {
      clients.push(new Redis(through, '127.0.0.1'));
      return clients.at(-1) as Redis;
    },
    async stop() {
      for (const client of clients) client.disconnect();
      await server.stop();
    },
  };
}

/** Three nodes, each in its own process. */
export class LockdProcesses {
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockd-redis-'));
  readonly #ports: readonly number[];
  readonly #nodes = new Map<string, LockdProcess>();
  readonly #clients: LockClient[] = [];
  readonly #names = ['n1', 'n2', 'n3'];
  readonly #command: string | undefined;

  private constructor(ports: readonly number[], command: string | undefined) {
    this.#command = command;
    this.#ports = ports;
  }

  /** Starts the cluster. `command` is the path of another version's `lockd` executable. */
  static async start(command?: string): Promise<LockdProcesses> {
    const cluster = new LockdProcesses(await freePorts(6), command);
    await cluster.restartNodes();
    return cluster;
  }

  get clientPorts(): readonly number[] {
    return this.#ports.slice(0, this.#names.length);
  }

  signal(signal: NodeJS.Signals): void {
    for (const node of this.#nodes.values()) node.child.kill(signal);
  }

  async connect(prefix = '', options: ConnectOptions = {}): Promise<LockClient> {
    const endpoints = this.#names.map((_, place) => this.#address(place));
    const client = await connect({ ...options, endpoints, ...(prefix !== '' && { prefix }) });
    this.#clients.push(client);
    return client;
  }

  /** Kills the leader with SIGKILL, and does not wait for the election. */
  async killLeader(): Promise<void> {
    const [client] = this.#clients as [LockClient];
    const leader = await until('a leader', async () => (await client.status()).leader ?? undefined);
    (this.#nodes.get(leader) as LockdProcess).child.kill('SIGKILL');
    this.#nodes.delete(leader);
  }

  /** Starts the nodes that do not run, and waits until all are ready. */
  async restartNodes(): Promise<void> {
    const members = this.#names.map((name, place) => `${name}=${this.#address(3 + place)}`).join(',');
    for (const [place, name] of this.#names.entries()) {
      if (this.#nodes.has(name)) continue;
      const addresses = ['--listen-client', this.#address(place), '--listen-peer', this.#address(3 + place)];
      const identity = ['--name', name, '--data-dir', join(this.#directory, name), '--initial-cluster', members];
      this.#nodes.set(name, new LockdProcess(['start', ...identity, ...addresses], {}, { bin: this.#command }));
    }
    for (const [place, name] of this.#names.entries()) {
      await (this.#nodes.get(name) as LockdProcess).until(`${name} to be ready`, async () => {
        const response = await fetch(`http://${this.#address(place)}/readyz`).catch(() => undefined);
        await response?.text();
        return response?.ok === true || undefined;
      });
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    for (const node of this.#nodes.values()) node.child.kill('SIGKILL');
    await Promise.all([...this.#nodes.values()].map((node) => node.ended()));
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #address(place: number): string {
    return `127.0.0.1:${this.#ports[place]}`;
  }
}

/** TCP proxies on loopback. While they are silent they hold all bytes back, like a partition that TCP survives. */
export class Proxies {
  readonly #servers: Server[] = [];
  readonly #sockets: Socket[] = [];
  /** The actions that are delayed until the proxies forward traffic again. Undefined while they are forwarding. */
  #held: (() => void)[] | undefined;

  /** Resolves to a port that leads to `port`. */
  async listen(port: number): Promise<number> {
    const server = createServer({ noDelay: true }, (near) => {
      this.#sockets.push(near.on('error', () => {}));
      // A connection that is opened while the proxies block traffic never reaches the server.
      if (this.#held !== undefined) return void this.#held.push(() => near.destroy());
      const far = createConnection({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {});
      this.#sockets.push(far);
      this.#forward(near, far);
      this.#forward(far, near);
    });
    this.#servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  }

  setSilent(isSilent: boolean): void {
    for (const action of this.#held ?? []) action();
    this.#held = isSilent ? [] : undefined;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
    for (const server of this.#servers) server.close();
  }

  #forward(from: Socket, to: Socket): void {
    from.on('close', () => to.end());
    from.on('data', (chunk) => {
      if (this.#held === undefined) to.write(chunk);
      else this.#held.push(() => to.writable && to.write(chunk));
    });
  }
}
