import type { ConnectOptions, LockClient } from '@lockd/client';
import { connectFor, type EmbedCall } from '@lockd/client/for-embed';
import { ScriptedCluster } from './scripted-cluster.ts';
import { fixedRandom, World } from './world.ts';

export { ScheduleKeys } from '../../../lockd/test/support/schedule-keys.ts';

export interface Scene {
  readonly world: World;
  readonly cluster: ScriptedCluster;
  readonly client: LockClient;
}

/** Creates a scripted three-node cluster on a virtual clock, and a client that is connected to its leader. */
export async function connected(options: Partial<ConnectOptions> = {}): Promise<Scene> {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  const client = await connecting(world, cluster, options);
  return { world, cluster, client };
}

export async function connecting(
  world: World,
  cluster: ScriptedCluster,
  options: Partial<ConnectOptions> = {},
  call?: EmbedCall,
): Promise<LockClient> {
  const promise = connectFor(call, {
    endpoints: cluster.endpoints,
    transport: cluster.transport,
    clock: world.clock,
    random: fixedRandom(),
    ...options,
  });
  // Prevent an unhandled rejection until the promise is returned.
  promise.catch(() => {});
  await world.settle();
  return promise;
}

/** Delivers pending messages without advancing the clock, and returns the result of `promise`. */
export async function soon<Value>(world: World, promise: Promise<Value>): Promise<Value> {
  await world.settle();
  return promise;
}

/** Returns an object that tracks the state of a promise, so that a test can check it without awaiting it. */
export function outcome<Value>(promise: Promise<Value>): {
  state: 'pending' | 'fulfilled' | 'rejected';
  value?: Value;
  error?: unknown;
} {
  const result: { state: 'pending' | 'fulfilled' | 'rejected'; value?: Value; error?: unknown } = { state: 'pending' };
  promise.then(
    (value) => {
      result.state = 'fulfilled';
      result.value = value;
    },
    (error: unknown) => {
      result.state = 'rejected';
      result.error = error;
    },
  );
  return result;
}
