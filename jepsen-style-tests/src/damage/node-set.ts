import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { LOCKD_BIN, until } from '@lockd/testkit';
import { freePorts } from '../cluster/cluster.ts';
import { lockd } from '../cluster/lockd-cli.ts';
import { NodeProcess } from '../cluster/node-process.ts';
import type { Random } from '../random.ts';

export interface StatusRow {
  readonly name: string;
  readonly role: string | null;
  readonly reason: string | null;
  readonly appliedIndex: number | null;
  readonly held: number | null;
}

/** Real node processes without proxies between them. */
export class NodeSet {
  readonly nodes: Map<string, NodeProcess> = new Map();
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Starts `n1` to `nN`. Resolves when all of them follow a leader. */
  static async found(
    directory: string,
    count: number,
    random: Random,
    flags: readonly string[] = [],
  ): Promise<NodeSet> {
    const set = new NodeSet(directory);
    const names = Array.from({ length: count }, (_, index) => `n${index + 1}`);
    const ports = await freePorts(count * 2, random);
    const founding = names.map((name, index) => `${name}=127.0.0.1:${ports[index]}`).join(',');
    for (const [index, name] of names.entries())
      set.#define(name, ports[index] as number, ports[count + index] as number, [
        '--initial-cluster',
        founding,
        ...flags,
      ]);
    await Promise.all([...set.nodes.values()].map((node) => node.start()));
    await set.settled();
    return set;
  }

  node(name: string): NodeProcess {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`unknown node ${name}`);
    return node;
  }

  get endpoints(): readonly string[] {
    return [...this.nodes.values()].map((node) => `ws://127.0.0.1:${node.spec.clientPort}`);
  }

  async status(): Promise<{
    readonly leader: string | null;
    readonly term: number | null;
    readonly nodes: readonly StatusRow[];
  }> {
    const { lines } = await lockd('status', '--endpoints', this.endpoints.join(','));
    return (lines[0] ?? { leader: null, term: null, nodes: [] }) as never;
  }

  async statusOf(name: string): Promise<StatusRow | undefined> {
    const { lines } = await lockd('status', '--endpoints', `ws://127.0.0.1:${this.node(name).spec.clientPort}`);
    return (lines[0] as { nodes?: readonly StatusRow[] } | undefined)?.nodes?.find((row) => row.name === name);
  }

  leader(): Promise<string> {
    return until('a leader', async () => (await this.status()).leader ?? undefined);
  }

  /** Waits until every running node follows the same leader and has nearly all of its log. Rejects on a timeout. */
  async settled(): Promise<void> {
    await until('all running nodes to follow a leader', async () => {
      const { leader, nodes } = await this.status();
      const running = nodes.filter(({ name }) => this.nodes.get(name)?.state === 'running');
      const furthest = Math.max(...running.map((row) => row.appliedIndex ?? 0));
      const isFine = running.every(
        (row) => (row.role === 'leader' || row.role === 'follower') && furthest - (row.appliedIndex ?? 0) < 2000,
      );
      return leader !== null && isFine && running.length > 0;
    });
  }

  async stop(): Promise<void> {
    await Promise.all([...this.nodes.values()].map((node) => node.terminate(8000)));
  }

  #define(name: string, peerPort: number, clientPort: number, more: readonly string[]): void {
    const dataDir = join(this.#directory, name);
    mkdirSync(this.#directory, { recursive: true });
    const node = new NodeProcess({
      name,
      bin: LOCKD_BIN,
      args: [
        'start',
        ...['--name', name, '--data-dir', dataDir],
        ...['--listen-client', `127.0.0.1:${clientPort}`, '--listen-peer', `127.0.0.1:${peerPort}`],
        ...more,
        ...['-o', 'json'],
      ],
      dataDir,
      clientPort,
      peerPort,
      logFile: join(this.#directory, `${name}.log`),
    });
    this.nodes.set(name, node);
  }
}
