import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import type { Chance, SimulatedProcess, World } from '@lockd/raft/testing';
import { ClientClock, clientRandom, type Internet, simulatedTransport } from 'lockd/service';

interface ClientContext {
  readonly world: World;
  readonly internet: Internet;
  readonly ttlMs: number;
  readonly endpoints: readonly string[];
}

/** Connects a client of the SDK that runs in a simulated process of `host`. Its messages are not traced. */
export function connectSimulated(
  host: string,
  process: SimulatedProcess,
  { world, internet, ttlMs, endpoints }: ClientContext,
  chance: Chance,
  options: ConnectOptions,
): Promise<LockClient> {
  return connect({
    endpoints,
    transport: simulatedTransport(
      internet,
      { host, process, usesPromises: true },
      ['lockd.v1.msgpack'],
      () => undefined,
    ),
    clock: new ClientClock(world, process),
    random: clientRandom(chance),
    sessionTtl: ttlMs,
    trackHolding: false,
    ...options,
  });
}
