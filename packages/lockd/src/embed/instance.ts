import type { ConnectOptions, LockClient, NodeStatus } from '@lockd/client';
import { ConfigurationError } from '../config/config.ts';
import type { InstanceSettings } from './options.ts';

/** Why `cluster.settled()` has resolved. */
export type SettledState = 'ready' | 'uninitialized' | 'no-quorum';

/** The result of `cluster.status()`. */
export interface InstanceStatus {
  /** `'pending'` while `cluster.settled()` would wait. */
  readonly state: SettledState | 'pending';
  /** Why this process cannot get locks, and how to fix that. Null if `state` is `'ready'`. */
  readonly reason: string | null;
  readonly clusterId: string | null;
  /** Whether this process hosts a node. */
  readonly isHost: boolean;
  readonly dataDir: string;
  /** Status of the node that this client is connected to. Null if no node responds. */
  readonly node: NodeStatus | null;
}

/** A process's part in a cluster. Each mode of `peers` implements this. All clients of one data directory share it. */
export interface Instance {
  /** Options with which `connect` reaches the cluster. */
  readonly target: Pick<ConnectOptions, 'endpoints' | 'clusterId' | 'transport'>;
  /** Resolves within a bounded time, and never rejects. */
  status(client: LockClient): Promise<InstanceStatus>;
  /** Called once, when the last client has closed. Never rejects. */
  stop(): Promise<void>;
}

/** One client's reference to an instance. */
export interface InstanceReference {
  readonly instance: Instance;
  /** Stops the instance if this was the last reference. Repeated calls return the same promise. */
  release(): Promise<void>;
}

interface Shared {
  /** The settings that all clients must have in common. */
  readonly signature: string;
  readonly started: Promise<Instance>;
  references: number;
  stopped?: Promise<void>;
}

/** Instances by data directory. The map is global, because hot reloading evaluates modules again. */
function sharedInstances(): Map<string, Shared> {
  const name = Symbol.for('lockd.embedded-instances');
  const global = globalThis as unknown as Record<symbol, Map<string, Shared> | undefined>;
  global[name] ??= new Map();
  return global[name];
}

/** Returns a reference to the instance of `settings.dataDir`, which must be a real path. Calls `start` if there is none. */
export async function referenceInstance(
  settings: InstanceSettings,
  start: () => Promise<Instance>,
): Promise<InstanceReference> {
  const { dataDir, peers, secrets, host, port } = settings;
  const instances = sharedInstances();
  while (instances.get(dataDir)?.stopped !== undefined) await instances.get(dataDir)?.stopped;
  const signature = JSON.stringify([peers, secrets, host, port]);
  const shared = instances.get(dataDir) ?? { signature, started: start(), references: 0 };
  if (shared.signature !== signature)
    throw new ConfigurationError(
      `this process already uses ${dataDir} with other \`peers\`, \`secret\`, \`host\` or \`port\`: close that client first, or use another \`dataDir\``,
    );
  instances.set(dataDir, shared);
  shared.references++;
  const dropReference = async (): Promise<void> => {
    if (--shared.references > 0) return;
    shared.stopped = shared.started
      .then(
        (instance) => instance.stop(),
        () => {},
      )
      .finally(() => instances.delete(dataDir));
    await shared.stopped;
  };
  let released: Promise<void> | undefined;
  const release = (): Promise<void> => {
    released ??= dropReference();
    return released;
  };
  try {
    return { instance: await shared.started, release };
  } catch (error) {
    await release();
    throw error;
  }
}
