/** The locks of one machine, which need no server. */
import { reservePorts } from '@lockd/testkit';
import type { DriverSpec } from '../drivers/driver.ts';
import { programVersion, versionOf } from '../measure/machine.ts';
import { PEER_PORT_OFFSET } from './embedded-system.ts';
import type { LockSystem, RunningSystem } from './system.ts';

/** Makes proper-lockfile retry, with its default delays. */
export const LOCKFILE_DEFAULT = { forever: true };

export const thisMachine: LockSystem = {
  name: "lockd, 'this-machine'",
  description: '1 node inside one of the competing processes, not replicated, every write synced',
  unavailable: () => undefined,
  async start(scratch) {
    const embedOptions = { port: await reservePorts(PEER_PORT_OFFSET + 1), dataDir: scratch.make('this-machine') };
    return withoutServers(this.name, 'this checkout', { type: 'embedded', endpoints: ['this-machine'], embedOptions });
  },
};

export const lockfile: LockSystem = {
  name: 'proper-lockfile',
  description: 'a directory on the local disk for each lock, not replicated, never synced',
  unavailable: () => undefined,
  async start(scratch) {
    return withoutServers(this.name, versionOf('proper-lockfile'), {
      type: 'proper-lockfile',
      endpoints: [scratch.make('lockfiles')],
    });
  },
};

export const flock: LockSystem = {
  name: 'flock',
  description: "the kernel's lock on a local file",
  unavailable: () => (flockVersion() === undefined ? 'the command flock is not installed' : undefined),
  async start(scratch) {
    return withoutServers(this.name, flockVersion() ?? '', { type: 'flock', endpoints: [scratch.make('flock')] });
  },
};

function flockVersion(): string | undefined {
  return programVersion('flock', ['--version'])?.replace('flock from ', '');
}

function withoutServers(name: string, version: string, driver: DriverSpec): RunningSystem {
  return { name, version, driver, processes: async () => [], stop: async () => {} };
}
