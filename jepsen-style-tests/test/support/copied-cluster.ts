import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cluster, freePorts } from '../../src/cluster/cluster.ts';
import { NodeProcess } from '../../src/cluster/node-process.ts';
import type { Random } from '../../src/random.ts';

/**
 * Copies the data directory of a running node. The marker file is read first, because it must not be newer than the
 * log. Otherwise the copy counts as damaged, and its node never contacts the others.
 */
function copyRunning(from: string, to: string): void {
  const marker = readFileSync(join(from, 'raft', 'marker'));
  cpSync(from, to, { recursive: true });
  writeFileSync(join(to, 'raft', 'marker'), marker);
}

/** Nodes that run on copies of a live cluster's data directories, with the same settings but different ports. */
export class CopiedCluster {
  readonly endpoints: readonly string[];
  readonly #nodes: readonly NodeProcess[];

  private constructor(nodes: readonly NodeProcess[]) {
    this.#nodes = nodes;
    this.endpoints = nodes.map(({ spec }) => `ws://127.0.0.1:${spec.clientPort}`);
  }

  /**
   * Copies the cluster's data directories into `directory`, which must not exist yet, and starts a node on each copy.
   */
  static async start(cluster: Cluster, directory: string, random: Random): Promise<CopiedCluster> {
    const originals = [...cluster.nodes.values()].map(({ spec }) => spec);
    const ports = await freePorts(2 * originals.length, random);
    const nodes = originals.map((original, position) => {
      const [clientPort, peerPort] = ports.slice(2 * position) as [number, number];
      const dataDir = join(directory, original.name);
      copyRunning(original.dataDir, dataDir);
      const changed: Readonly<Record<string, string>> = {
        '--data-dir': dataDir,
        '--listen-client': `127.0.0.1:${clientPort}`,
        '--listen-peer': `127.0.0.1:${peerPort}`,
      };
      const args = original.args.map((value, at) => changed[original.args[at - 1] ?? ''] ?? value);
      const logFile = join(directory, `${original.name}.log`);
      return new NodeProcess({ ...original, args, dataDir, clientPort, peerPort, logFile });
    });
    const copies = new CopiedCluster(nodes);
    try {
      await Promise.all(nodes.map((node) => node.start()));
    } catch (error) {
      await copies.stop();
      throw error;
    }
    return copies;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.terminate(5000)));
  }
}
