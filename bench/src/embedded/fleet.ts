import { randomBytes } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type LockClient } from '@lockd/client';
import { reservePorts } from '@lockd/testkit';
import { type Child, tailOf, waitUntil } from '../processes/children.ts';
import { initCluster, PEER_PORT_OFFSET } from '../systems/embedded-system.ts';
import { type Application, DEADLINE_MS } from './application.ts';

export type Role = 'leader' | 'follower' | 'learner' | 'no node';

export interface Instance {
  readonly child: Child;
  readonly address: string;
  readonly port: number;
}

/**
 * Starts and stops embedded instances like an orchestrator. Each instance gets a new address and an empty data
 * directory, except in `restart`.
 */
export class Fleet {
  /** The instances that are listed in the peer discovery file, oldest first. */
  instances: readonly Instance[] = [];
  readonly #application: Application;
  readonly #isLoaded: boolean;
  readonly #shared: {
    readonly peersFile: string;
    readonly secret: string;
    readonly minVoters: number;
    readonly sessionTtl: number | undefined;
  };
  #ports: number[] = [];
  #operator: LockClient | undefined;

  constructor(application: Application, isLoaded: boolean, minVoters = 1, sessionTtl?: number) {
    this.#application = application;
    this.#isLoaded = isLoaded;
    this.#shared = {
      peersFile: join(application.directory, 'peers'),
      secret: randomBytes(32).toString('hex'),
      minVoters,
      sessionTtl,
    };
  }

  /** A client in this process. It exists after `create`. */
  get client(): LockClient {
    return this.#operator as LockClient;
  }

  get secret(): string {
    return this.#shared.secret;
  }

  /** Starts the first instances, runs `lockd init`, and waits for three voters. */
  async create(count: number): Promise<void> {
    const { secret, sessionTtl } = this.#shared;
    const addresses = (): string[] => this.instances.map(({ address }) => address);
    for (let started = 0; started < count; started++) await this.#start();
    await initCluster(addresses(), secret);
    await Promise.all(this.instances.map(({ child }) => this.#application.ready(child)));
    this.#operator = await connect({ endpoints: addresses, secret, sessionTtl });
    await this.threeVoters();
  }

  /** Starts instances, and waits until they are ready. */
  async add(count: number): Promise<void> {
    for (let started = 0; started < count; started++) await this.#start();
    await Promise.all(this.instances.map(({ child }) => this.#application.ready(child)));
  }

  /** Starts an application process that connects to the instances with `connect()`, and runs no node. */
  startClient(isWitness: boolean): Child {
    return this.#application.start({ ...this.#shared, isEmbedded: false, isLoaded: this.#isLoaded, isWitness });
  }

  /** Sends SIGINT to all given instances at once, and waits until they have exited. */
  async stop(instances: readonly Instance[]): Promise<void> {
    for (const { child } of instances) child.child.kill('SIGINT');
    for (const { child } of instances) {
      await waitUntil(`an instance to exit\n${tailOf(child.logFile)}`, () => !child.isRunning, DEADLINE_MS, 10);
    }
    this.#publish(this.instances.filter((instance) => !instances.includes(instance)));
  }

  /** Stops an instance, starts it with the same address and directory, and waits until it is ready. */
  async restart(instance: Instance): Promise<void> {
    await this.stop([instance]);
    this.#ports.unshift(instance.port);
    await this.add(1);
  }

  async kill(victim: Instance): Promise<void> {
    await this.#application.kill(victim.child.pid);
    this.#publish(this.instances.filter((instance) => instance !== victim));
  }

  /** Returns the instances that have one of these roles. */
  async withRole(...roles: readonly Role[]): Promise<Instance[]> {
    const { leader, members } = await this.client.status({ timeout: DEADLINE_MS });
    return this.instances.filter(({ address }) => {
      const member = members.find(({ client }) => client === `wss://${address}`);
      if (member?.role !== 'voter') return roles.includes(member?.role ?? 'no node');
      return roles.includes(member.name === leader ? 'leader' : 'follower');
    });
  }

  /** Waits until three of the running instances are Raft voters. */
  threeVoters(): Promise<void> {
    const isComplete = async (): Promise<boolean> => (await this.withRole('leader', 'follower')).length === 3;
    return waitUntil('three voters', isComplete, DEADLINE_MS);
  }

  async close(): Promise<void> {
    await this.#operator?.close();
  }

  async #start(): Promise<void> {
    if (this.#ports.length === 0) {
      // Reserve twice as many ports as are used for clients, because each instance also listens on a peer port.
      const first = await reservePorts(2 * PEER_PORT_OFFSET);
      this.#ports = Array.from({ length: PEER_PORT_OFFSET }, (_, offset) => first + offset);
    }
    const port = this.#ports.shift() as number;
    const dataDir = join(this.#application.directory, `instance-${port}`);
    const roles = { isEmbedded: true, isLoaded: this.#isLoaded, isWitness: false };
    const child = this.#application.start({ ...this.#shared, ...roles, port, dataDir });
    this.#publish([...this.instances, { child, port, address: `127.0.0.1:${port}` }]);
  }

  #publish(instances: readonly Instance[]): void {
    const { peersFile } = this.#shared;
    this.instances = instances;
    writeFileSync(`${peersFile}.next`, instances.map(({ address }) => address).join());
    renameSync(`${peersFile}.next`, peersFile);
  }
}
