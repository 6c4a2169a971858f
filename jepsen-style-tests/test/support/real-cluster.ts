import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LOCKD_BIN, WAIT_MS } from '@lockd/testkit';
import { Cluster } from '../../src/cluster/cluster.ts';
import { Network } from '../../src/cluster/network.ts';
import { Random } from '../../src/random.ts';

const LAST_LINES = 30;

export interface RealCluster {
  readonly cluster: Cluster;
  /** The nodes' client addresses, which bypass the fault-injection proxies. */
  readonly endpoints: readonly string[];
  readonly directory: string;
}

/** Prints the last lines of each node's log, because the logs are deleted even if the test fails. */
function printLogs(directory: string): void {
  const logs = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => /n\d+\.log$/.test(name));
  for (const log of logs.sort()) {
    const lines = readFileSync(join(directory, log), 'utf8').trimEnd().split('\n');
    process.stderr.write(`${[`── ${log}`, ...lines.slice(-LAST_LINES)].join('\n')}\n`);
  }
}

/**
 * Starts three node processes from the executable `bin` in a temporary directory, and calls `use` once they agree on a
 * leader. `prepare` may change the nodes before they start.
 */
export async function withRealCluster<T>(
  use: (real: RealCluster) => Promise<T>,
  {
    bin = LOCKD_BIN,
    prepare = () => undefined,
  }: { readonly bin?: string; readonly prepare?: (cluster: Cluster) => void } = {},
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-acceptance-'));
  // Seed the port choice with the PID and directory, so that concurrent tests choose different ports.
  const random = Random.split(process.pid, directory);
  const cluster = await Cluster.create(new Network(random), { nodes: 3, bin, directory, random });
  try {
    prepare(cluster);
    await cluster.start();
    if (!(await cluster.waitForHealth(WAIT_MS))) throw new Error('no leader that everybody knows');
    const endpoints = [...cluster.nodes.values()].map((node) => `ws://127.0.0.1:${node.spec.clientPort}`);
    return await use({ cluster, endpoints, directory });
  } catch (error) {
    printLogs(directory);
    throw error;
  } finally {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}
