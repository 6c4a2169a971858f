import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, until } from '@lockd/testkit';
import type { NodeConfiguration } from '../../src/index.ts';
import { LockNode, type NodeEnvironment } from '../../src/node/lock-node.ts';
import { StoppableClock } from './stoppable-clock.ts';

/**
 * Clusters of several nodes get a longer election timeout, because a disk write that outlasts it would depose the
 * leader.
 */
const TIMING = {
  alone: { electionTimeoutMs: 300, heartbeatMs: 50 },
  several: { electionTimeoutMs: 1000, heartbeatMs: 50 },
};

/**
 * Nodes in this process, with real sockets and LevelDB in a temporary folder. Their clock skips stalls of the process.
 */
export class TestNodes {
  readonly nodes = new Map<string, LockNode>();
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockd-test-'));
  readonly #configurations: readonly NodeConfiguration[];
  readonly #environment: NodeEnvironment;

  private constructor(
    configurations: (directory: string) => readonly NodeConfiguration[],
    environment: NodeEnvironment,
  ) {
    this.#configurations = configurations(this.#directory);
    this.#environment = environment;
  }

  /** Starts `count` nodes that share `environment`, and waits for a leader. */
  static async start(
    count: number,
    more: Partial<NodeConfiguration> = {},
    environment: NodeEnvironment = {},
  ): Promise<TestNodes> {
    const peerPorts = await freePorts(count);
    const names = peerPorts.map((_, position) => `n${position + 1}`);
    const initialCluster = new Map(names.map((name, position) => [name, `127.0.0.1:${peerPorts[position]}`]));
    const cluster = new TestNodes(
      (directory) =>
        names.map((name, position) => ({
          name,
          dataDir: join(directory, name),
          listenClient: { host: '127.0.0.1', port: 0 },
          listenPeer: { host: '127.0.0.1', port: peerPorts[position] as number },
          initialCluster,
          ...(count === 1 ? TIMING.alone : TIMING.several),
          ...more,
        })),
      { clock: new StoppableClock(), ...environment },
    );
    await Promise.all(names.map((name) => cluster.startNode(name)));
    await cluster.leader();
    return cluster;
  }

  async startNode(name: string, more: Partial<NodeConfiguration> = {}): Promise<LockNode> {
    const configuration = this.#configurations.find((candidate) => candidate.name === name);
    if (configuration === undefined) throw new Error(`no node ${name}`);
    const node = await LockNode.start({ ...configuration, ...more }, this.#environment);
    this.nodes.set(name, node);
    return node;
  }

  dataDirOf(name: string): string {
    return join(this.#directory, name);
  }

  async stopNode(name: string): Promise<void> {
    const node = this.nodes.get(name);
    this.nodes.delete(name);
    await node?.stop();
  }

  /** Waits for a serving leader, and returns it. */
  async leader(): Promise<LockNode> {
    return await until('a leader', () => [...this.nodes.values()].find((node) => node.isServing));
  }

  /** Waits for a follower that knows the current leader, and returns it. */
  async follower(): Promise<LockNode> {
    const leader = await this.leader();
    return await until('a follower', () =>
      [...this.nodes.values()].find((node) => node !== leader && node.status().leader === leader.name),
    );
  }

  async stop(): Promise<void> {
    await Promise.all([...this.nodes.keys()].map((name) => this.stopNode(name)));
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
