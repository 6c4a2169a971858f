// Starts a three-node cluster for an example, on free ports, with its data in a temporary folder.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { freePorts } from './ports.ts';

/** Tests set TESTED_COMMAND to the bundled `lockd` that they share. */
const LOCKD = process.env['TESTED_COMMAND'] ?? join(import.meta.dirname, '../../packages/lockd/bin/lockd.js');

export interface Cluster {
  readonly leader: string;
  /** `client` is the endpoint of a node. */
  readonly nodes: readonly { readonly client: string }[];
  stop(): Promise<void>;
}

/** Some fields of a node in the output of `lockd status`. */
export interface NodeStatus {
  readonly name: string;
  readonly pid: number;
  readonly role: string;
  readonly term: number;
  readonly reachable: boolean;
}

export interface ClusterStatus {
  readonly leader: string | null;
  readonly nodes: readonly NodeStatus[];
}

/** Starts three nodes, and resolves once a leader serves. */
export async function startCluster(dataDir: string): Promise<Cluster> {
  const clientPort = await freePorts(3);
  const peerPort = await freePorts(3);
  const args = [
    'cluster',
    '--data-dir',
    dataDir,
    '--client-port',
    `${clientPort}`,
    '--peer-port',
    `${peerPort}`,
    '--restart',
    '-o',
    'json',
  ];
  const child = spawn(process.execPath, [LOCKD, ...args], { stdio: ['ignore', 'pipe', 'pipe'] });
  // Also stops the nodes if the example exits before the cluster is ready.
  process.once('exit', () => child.kill());
  let errors = '';
  child.stderr.on('data', (chunk) => {
    errors = (errors + chunk).slice(-4000);
  });
  const ready = new Promise<Omit<Cluster, 'stop'>>((resolve, reject) => {
    createInterface({ input: child.stdout }).on('line', (line) => {
      const event = JSON.parse(line);
      if (event.event === 'ready') resolve(event);
    });
    child.once('exit', (code) => reject(new Error(`the cluster ended with ${code} before it was ready:\n${errors}`)));
  });
  const { leader, nodes } = await ready;
  return {
    leader,
    nodes,
    async stop() {
      if (child.exitCode !== null || child.signalCode !== null) return;
      child.kill('SIGTERM');
      await once(child, 'exit');
    },
  };
}

/** Asks the nodes for the current leader. Retries for up to ten seconds, because an election may be in progress. */
export async function findLeader(endpoints: readonly string[]): Promise<NodeStatus> {
  for (let attempt = 0; attempt < 20; attempt++) {
    const status = (await lockd('status', '--endpoints', endpoints.join(','))) as ClusterStatus;
    const leader = status.nodes.find((node) => node.name === status.leader);
    if (leader !== undefined && leader.reachable) return leader;
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
  throw new Error('no leader within ten seconds');
}

/** Runs a command with `-o json`, and resolves to its last line of output. */
export async function lockd(...args: string[]): Promise<unknown> {
  const child = spawn(process.execPath, [LOCKD, ...args, '-o', 'json'], { stdio: ['ignore', 'pipe', 'pipe'] });
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr)]);
  if (output === '') throw new Error(`lockd ${args[0]} has failed: ${errors}`);
  return JSON.parse(output.trim().split('\n').at(-1)!);
}
