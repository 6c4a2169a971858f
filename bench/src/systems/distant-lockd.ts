import { join } from 'node:path';
import { reservePorts } from '@lockd/testkit';
import { type Child, startChild, tailOf } from '../processes/children.ts';
import { awaitSettled, readStatus } from './lockd-system.ts';
import type { LockSystem, ServerProcess } from './system.ts';

const HOST = '127.0.0.1';
const NODES = ['n1', 'n2', 'n3'] as const;

/**
 * lockd with network latency between its nodes. `lockd cluster` would connect them directly, so each node is started
 * separately, with the relay addresses of the others.
 */
export const distantLockdSystem: LockSystem = {
  name: 'lockd',
  description: '3 nodes with their defaults, every write synced on a majority; acquire and release through the SDK',
  unavailable: () => undefined,
  async start(scratch, distance) {
    const directory = scratch.make('lockd');
    const firstPort = await reservePorts(NODES.length * 2);
    const clientPorts = NODES.map((_, index) => firstPort + index);
    const peerPorts = NODES.map((_, index) => firstPort + NODES.length + index);
    const farClientPorts = (await distance?.to(clientPorts)) ?? clientPorts;
    const farPeerPorts = (await distance?.to(peerPorts)) ?? peerPorts;
    const initialCluster = NODES.map((name, index) => `${name}=${HOST}:${farPeerPorts[index]}`).join(',');
    const clientUrl = (port: number | undefined): string => `ws://${HOST}:${port}`;
    const endpoints = clientPorts.map(clientUrl);
    const launch = (index: number): Child => {
      const name = NODES[index] as string;
      return startChild(
        process.execPath,
        [
          ...['start', '--name', name, '--data-dir', join(directory, name)],
          ...['--listen-client', `${HOST}:${clientPorts[index]}`, '--listen-peer', `${HOST}:${peerPorts[index]}`],
          ...['--advertise-client', clientUrl(farClientPorts[index])],
          ...['--advertise-peer', `${HOST}:${farPeerPorts[index]}`],
          ...['--initial-cluster', initialCluster],
        ],
        { logFile: join(directory, `${name}.log`), cwd: directory },
      );
    };
    const children = NODES.map((_, index) => launch(index));
    const stop = async (): Promise<void> => {
      await Promise.all(children.map((child) => child.stop()));
    };
    try {
      await awaitSettled(endpoints);
    } catch (error) {
      await stop();
      throw new Error(`lockd did not start; the end of a log:\n${tailOf(join(directory, 'n1.log'))}`, { cause: error });
    }
    return {
      name: 'lockd',
      version: 'this checkout',
      driver: { type: 'lockd', endpoints: farClientPorts.map(clientUrl) },
      async processes() {
        const { leader } = await readStatus(endpoints);
        return children.map(
          (child, index): ServerProcess => ({
            name: NODES[index] as string,
            role: NODES[index] === leader ? 'leader' : 'follower',
            pid: child.pid,
            endpoint: endpoints[index] as string,
          }),
        );
      },
      async restart(name) {
        const index = NODES.indexOf(name as (typeof NODES)[number]);
        await (children[index] as Child).exited;
        children[index] = launch(index);
        await awaitSettled(endpoints);
      },
      stop,
    };
  },
};
