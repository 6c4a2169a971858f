import type { DriverSpec } from '../drivers/driver.ts';
import type { Scratch } from '../processes/scratch.ts';
import type { Distance } from '../relay/distance.ts';

export type ServerRole = 'leader' | 'follower' | 'server';

/** One server process of a benchmarked lock service. */
export interface ServerProcess {
  readonly name: string;
  readonly role: ServerRole;
  readonly pid: number;
  /** The server's client address. Omitted if no benchmark needs to connect to a specific server of this service. */
  readonly endpoint?: string;
}

/** A running lock service whose processes listen on loopback. */
export interface RunningSystem {
  readonly name: string;
  readonly version: string;
  /** How the load generator connects to the service. */
  readonly driver: DriverSpec;
  /** All server processes with their present roles. */
  processes(): Promise<readonly ServerProcess[]>;
  /** Restarts a killed server with its data, and resolves when it is serving. Omitted for services without failover. */
  restart?(name: string): Promise<void>;
  stop(): Promise<void>;
}

export interface LockSystem {
  readonly name: string;
  /** A summary for the report: the number of servers, when they sync to disk, and how a lock is acquired. */
  readonly description: string;
  /** Returns why the service cannot run on this machine and what to install, or `undefined` if it can run. */
  unavailable(): string | undefined;
  /** Starts the servers. `distance` adds network latency between them, for services that support it. */
  start(scratch: Scratch, distance?: Distance): Promise<RunningSystem>;
}
