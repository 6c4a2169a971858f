import { randomBytes } from 'node:crypto';
import { reservePorts, runCli } from '@lockd/testkit';
import type { DriverSpec } from '../drivers/driver.ts';
import type { LoadGenerator } from '../load/load-generator.ts';
import { waitUntil } from '../processes/children.ts';
import type { Scratch } from '../processes/scratch.ts';
import type { Distance } from '../relay/distance.ts';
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

type Three = readonly [LoadGenerator, LoadGenerator, LoadGenerator];

export interface EmbeddedCluster {
  /** How a client in another process connects. */
  readonly outside: DriverSpec;
  /** Resolves to the instances once all of them are voters. */
  leaderFirst(): Promise<Three>;
  /** Starts a new process with the address and the directory of one that has exited. */
  restart(load: LoadGenerator): Promise<LoadGenerator>;
}

/** Starts three load generators that each embed a node. With `distance`, they reach each other through its relays. */
export async function embedCluster(scratch: Scratch, connect: Connect, distance?: Distance): Promise<EmbeddedCluster> {
  const firstPort = await reservePorts(PEER_PORT_OFFSET + INSTANCES);
  // Relaying the whole range keeps each advertised peer port at its offset.
  const range = Array.from({ length: PEER_PORT_OFFSET + INSTANCES }, (_, index) => firstPort + index);
  const endpoints = ((await distance?.to(range)) ?? range).slice(0, INSTANCES).map((port) => `127.0.0.1:${port}`);
  const secret = randomBytes(32).toString('hex');
  const specs = endpoints.map((advertise, index): DriverSpec => {
    const address = { port: firstPort + index, ...(distance && { host: '127.0.0.1', advertise }) };
    return { type: 'embedded', endpoints, embedOptions: { ...address, secret, dataDir: scratch.make('embedded') } };
  });
  const loads = await Promise.all(specs.map(connect));
  await initCluster(endpoints, secret);
  return {
    outside: { type: 'lockd', endpoints: endpoints.map((endpoint) => `wss://${endpoint}`), clientOptions: { secret } },
    async leaderFirst() {
      const pid = await leaderOfThree(endpoints, secret);
      return loads.toSorted((a, b) => Number(b.pid === pid) - Number(a.pid === pid)) as unknown as Three;
    },
    async restart(load) {
      const index = loads.indexOf(load);
      loads[index] = await connect(specs[index] as DriverSpec);
      return loads[index];
    },
  };
}

/** Waits for three voters, and returns the leader's process ID. */
async function leaderOfThree(endpoints: readonly string[], secret: string): Promise<number | undefined> {
  const env = { ...process.env, LOCKD_SECRET: secret };
  const urls = endpoints.map((endpoint) => `wss://${endpoint}`);
  let leaderPid: number | undefined;
  const allVote = async (): Promise<boolean> => {
    const { leader, nodes } = await readStatus(urls, env);
    leaderPid = nodes.find(({ name }) => name === leader)?.pid;
    return leaderPid !== undefined && nodes.filter(({ role }) => role === 'follower').length === INSTANCES - 1;
  };
  await waitUntil('three embedded voters', allVote, DEADLINE_MS, 500);
  return leaderPid;
}

/** Retries `lockd init` until it succeeds. The command fails until all instances are listening. */
export function initCluster(addresses: readonly string[], secret: string): Promise<void> {
  const args = ['init', '--peers', addresses.join()];
  const env = { ...process.env, LOCKD_SECRET: secret };
  const hasSucceeded = async (): Promise<boolean> => (await runCli(args, env, { timeoutMs: Infinity })).code === 0;
  return waitUntil('lockd init', hasSucceeded, DEADLINE_MS, 300);
}
