import type { Cluster } from '../cluster/cluster.ts';
import type { FakeClock } from '../cluster/fake-clock.ts';
import type { Namespaces } from '../cluster/namespaces.ts';
import type { Random } from '../random.ts';

/** A client process that can be the target of an injected fault. */
export interface Victim {
  readonly name: string;
  readonly pid: number | undefined;
  /** Sends SIGSTOP. Resolves to whether the kernel shows that the process has stopped. */
  pause(): Promise<boolean>;
  resume(): void;
  /** Ends the client with kill -9 and starts another one in its place. */
  killAndReplace(): Promise<void>;
  /** Keeps the client's event loop busy. Resolves to how long it was busy, in milliseconds. */
  block(ms: number): Promise<number | undefined>;
  /** The client's fake wall clock, if it has one. */
  readonly clock: FakeClock | undefined;
  /** Resolves to the time of the client's wall clock, in milliseconds since 1970. */
  reportedWallMs(): Promise<number | undefined>;
}

export interface FaultContext {
  readonly cluster: Cluster;
  readonly ttlMs: number;
  /** Clients that a fault may target now. */
  readonly victims: () => readonly Victim[];
  /** Waits up to `timeoutMs` for a client that is between reading and writing what a lock protects. */
  readonly holderAtWork: (timeoutMs: number) => Promise<Victim | undefined>;
  /** How often clients other than `client` have written the protected set so far. */
  readonly writesByOthers: (client: string) => number;
  /** Whether `client` has read the protected set and not written it since. */
  readonly isAtWork: (client: string) => boolean;
  /** Aborts when the run ends. */
  readonly signal: AbortSignal;
  /** Whether nodes and clients have fake wall clocks. */
  readonly hasFakeClocks: boolean;
  /** The network namespaces of the nodes, used to drop packets. If they are unavailable, a string with the reason. */
  readonly packets: Namespaces | string;
  /** A small tmpfs with the data of one node, which the disk-full fault fills. Undefined if none could be mounted. */
  readonly smallVolume: { readonly node: string; readonly directory: string } | undefined;
}

export interface FaultOutcome {
  readonly target: string;
  /** Whether the fault had its intended effect. Injecting it is not enough. */
  readonly worked: boolean;
  /** Whether the cluster elected no leader or committed no entry in time, although the fault left it a quorum. */
  readonly hasStalled?: boolean;
  /** A description of the observed effect. */
  readonly evidence: string;
}

/** How long a cluster with a majority may take to have a leader again. */
export const LEADER_WITHIN_MS = 15_000;

/** The result that a fault against the leader returns when the cluster has no leader. */
export const NOBODY_LEADS: FaultOutcome = {
  target: 'leader',
  worked: false,
  evidence: 'there was no leader when it was due',
};

/** A fault that the test can inject. It must make all random choices with `random`, and undo only its own damage. */
export interface Fault {
  readonly kind: string;
  /** Whether the fault targets nodes or clients. One fault of each kind may be active at the same time. */
  readonly track: 'server' | 'client';
  readonly what: string;
  /** Set if the fault applies to only one kind of cluster. */
  readonly only?: 'standalone' | 'embedded';
  /** Why the fault cannot run on this machine. `undefined` if it can. */
  unavailable?(context: FaultContext): string | undefined;
  /** Injects the fault, verifies that it had an effect, and undoes it. */
  run(context: FaultContext, random: Random): Promise<FaultOutcome>;
}

/** What a run records of one fault. */
export interface FaultRecord extends FaultOutcome {
  readonly kind: string;
  readonly track: 'server' | 'client';
  readonly startNs: number;
  readonly endNs: number;
}
