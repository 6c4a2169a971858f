import { join } from 'node:path';
import type { NodeStatus } from '@lockd/client/protocol';
import { every } from '../clock.ts';
import { Cluster, nodeNames } from '../cluster/cluster.ts';
import type { Network } from '../cluster/network.ts';
import { NodeProcess, type NodeSpec } from '../cluster/node-process.ts';
import { progressOf } from './application.ts';
import type { Journal } from './journal.ts';

interface OneMachineOptions {
  readonly nodes: number;
  readonly directory: string;
  readonly port: number;
  readonly journal: Journal;
  readonly adapt: (spec: Omit<NodeSpec, 'bin'>) => NodeSpec;
}

/** Processes with `peers: 'this-machine'`. For the faults, the host is the leader, and the others are followers. */
export class OneMachine extends Cluster {
  readonly #journal: Journal;

  constructor(network: Network, { nodes, directory, port, journal, adapt }: OneMachineOptions) {
    const dataDir = join(directory, 'data');
    const args = [JSON.stringify({ peers: 'this-machine', port, dataDir })];
    const shared = { args, dataDir, clientPort: port, peerPort: 0 };
    const all = nodeNames(nodes).map(
      (name) => new NodeProcess(adapt({ ...shared, name, logFile: join(directory, `${name}.log`) })),
    );
    const spare = all.pop() as NodeProcess;
    super(network, new Map(all.map((node) => [node.spec.name, node])), spare, undefined);
    this.#journal = journal;
  }

  override status(name: string): NodeStatus | undefined {
    const running = this.everyone.map((each) => this.node(each)).filter(({ state }) => state === 'running');
    if (!running.includes(this.node(name))) return undefined;
    for (const host of running) {
      const node = progressOf(host)?.node;
      const leader = host.spec.name;
      if (node !== undefined) return { ...node, leader, role: name === leader ? node.role : 'follower' };
    }
    return undefined;
  }

  /** Does nothing while a process runs, because all of them share the directory. */
  override wipe(name: string): void {
    if (this.everyone.some((each) => this.node(each).state !== 'dead')) return;
    super.wipe(name);
    this.#journal({ type: 'records-wiped' });
  }

  protected override poll(_name: string, onSample: () => void): { close(): void } {
    return { close: every(200, onSample) };
  }
}
