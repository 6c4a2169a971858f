/** What the parts of a simulated machine share. */
import type { SimulatedProcess } from '@lockd/raft/testing';
import { type Controller, type Machine, type Party, SUBPROTOCOL_CONTROL } from 'lockd/service';
import { wallClockOf } from '../service/restores/machine.ts';
import { workloadTime } from '../service/workload-time.ts';
import type { RunParts } from '../world/run.ts';
import type { Dns } from './dns.ts';
import type { History } from './history.ts';
import type { Judge } from './judge.ts';
import type { Network } from './network.ts';
import type { Volume } from './volume.ts';
import type { Workloads } from './workloads.ts';

/**
 * The instances' session TTL. It is short, so that the lock of a killed instance does not block the others for long.
 */
export const POD_TTL_MS = 3000;
export const PORT = 7101;

export interface Surroundings extends RunParts {
  readonly internet: Network;
  readonly dns: Dns;
  readonly judge: Judge;
  readonly history: History;
  readonly workloads: Workloads;
  /** The size of the lock table, as the time that a leader needs to copy it to one member. */
  readonly table: { copyMs: number };
  /** Whether processes start with `onCrash: 'release'`, and how many have. */
  readonly lives: { areStated: boolean; count: number };
}

export type ControllerEnvironment = Parameters<typeof Controller.open>[0];

export interface PodSetup {
  readonly host: string;
  readonly volume: Volume;
  /** The `failureDomain` option of `embed()`. */
  readonly domain?: string | undefined;
  readonly minVoters?: 1 | 3 | undefined;
  /** The highest cluster level that the instance's version supports. Default: the latest. */
  readonly level?: number | undefined;
  /** Needs `peers`. */
  readonly autoInit?: boolean | undefined;
  /** The error of the node's wall clock. Default: 0. */
  readonly wallOffsetMs?: number | undefined;
  /**
   * If false, the instance is an older release of the application that does not embed lockd, and listens on no port.
   */
  readonly hasLockd?: boolean | undefined;
  /** Number of the application's processes, which share the instance. Default: 1. */
  readonly processes?: number | undefined;
  /**
   * The hosts of a fixed `peers` list, from which the instance chooses its address. By default, `host` is configured.
   */
  readonly peers?: readonly string[] | undefined;
  /** The host of the `advertise` option. */
  readonly advertise?: string | undefined;
  /** How the application waits for lockd at its start, with default timeouts. It crashes if that fails. */
  readonly startup?: 'session' | 'lock' | undefined;
  /** Returns how a process finds its Kubernetes pod. */
  readonly inPod?: ((process: SimulatedProcess) => Machine['pod']) | undefined;
  /** Overrides how the embedded node's controller is created, for peer discovery other than DNS or a fixed list. */
  readonly open?: ((environment: ControllerEnvironment, process: SimulatedProcess) => Promise<Controller>) | undefined;
}

export function clientUrlAt(host: string): string {
  return `wss://${host}:${PORT}`;
}

/**
 * Returns a simulated clock, and a function that opens control connections to instances, for code that uses promises.
 */
export function dialerOf({ world, internet }: Pick<Surroundings, 'world' | 'internet'>, party: Party) {
  const { clock } = party.process;
  const time = workloadTime(world, party.process, () => 1);
  return {
    clock: {
      ...clock,
      after: (ms: number, callback: () => void) => time.after(ms, callback),
      wallMs: wallClockOf(world),
    },
    dial: (client: string) => internet.dial(party, '', client, [SUBPROTOCOL_CONTROL]),
  };
}
