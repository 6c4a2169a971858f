import { randomBytes } from 'node:crypto';
import { reservePorts, runCli } from '@lockd/testkit';
import type { DriverSpec } from '../drivers/driver.ts';
import type { LoadGenerator } from '../load/load-generator.ts';
import { waitUntil } from '../processes/children.ts';
import type { Scratch } from '../processes/scratch.ts';
import { readStatus } from './lockd-system.ts';

const INSTANCES = 3;
/** An instance's peer port is this much higher than its client port. */
export const PEER_PORT_OFFSET = 100;
const DEADLINE_MS = 60_000;

type Connect = (spec: DriverSpec) => Promise<LoadGenerator>;

/** Starts a load generator that hosts the only node, as `peers: 'this-machine'` does. */
export async function embedOnThisMachine(scratch: Scratch, connect: Connect): Promise<LoadGenerator> {
  const port = await reservePorts(PEER_PORT_OFFSET + 1);
  const embedOptions = { port, dataDir: scratch.make('this-machine') };
  return connect({ type: 'embedded', endpoints: ['this-machine'], embedOptions });
}

/** Starts three load generators that each embed a node. Resolves to them, leader first, once all nodes are voters. */
export async function embedCluster(scratch: Scratch, connect: Connect): Promise<readonly LoadGenerator[]> {
  const firstPort = await reservePorts(PEER_PORT_OFFSET + INSTANCES);
  const ports = Array.from({ length: INSTANCES }, (_, index) => firstPort + index);
  const endpoints = ports.map((port) => `127.0.0.1:${port}`);
  const secret = randomBytes(32).toString('hex');
  const loads = await Promise.all(
    ports.map((port) =>
      connect({ type: 'embedded', endpoints, embedOptions: { port, secret, dataDir: scratch.make('embedded') } }),
    ),
  );
  await initCluster(endpoints, secret);
  const env = { ...process.env, LOCKD_SECRET: secret };
  const urls = endpoints.map((endpoint) => `wss://${endpoint}`);
  let leaderPid: number | undefined;
  const allVote = async (): Promise<boolean> => {
    const { leader, nodes } = await readStatus(urls, env);
    leaderPid = nodes.find(({ name }) => name === leader)?.pid;
    return leaderPid !== undefined && nodes.filter(({ role }) => role === 'follower').length === INSTANCES - 1;
  };
  await waitUntil('three embedded voters', allVote, DEADLINE_MS, 500);
  return loads.toSorted((a, b) => Number(b.pid === leaderPid) - Number(a.pid === leaderPid));
}

/** Retries `lockd init` until it succeeds. The command fails until all instances are listening. */
export function initCluster(addresses: readonly string[], secret: string): Promise<void> {
  const args = ['init', '--peers', addresses.join()];
  const env = { ...process.env, LOCKD_SECRET: secret };
  const hasSucceeded = async (): Promise<boolean> => (await runCli(args, env, { timeoutMs: Infinity })).code === 0;
  return waitUntil('lockd init', hasSucceeded, DEADLINE_MS, 300);
}
