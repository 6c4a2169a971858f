import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import type { Chance, SimulatedProcess, World } from '@lockd/raft/testing';
import { ClientClock, clientRandom, type Internet, simulatedTransport } from 'lockd/service';
import { TransportTap } from '../../workload/transport-tap.ts';
import { CallSpy } from './call-spy.ts';
import { OutcomeCheck } from './outcome-check.ts';

interface ClientContext {
  readonly world: World;
  readonly internet: Internet;
  readonly ttlMs: number;
  readonly endpoints: readonly string[];
  /** Collects the check of each client, if the run judges outcomes. */
  readonly outcomes?: OutcomeCheck[];
}

/** Connects a client of the SDK that runs in a simulated process of `host`. Its messages are not traced. */
export async function connectSimulated(
  host: string,
  process: SimulatedProcess,
  { world, internet, ttlMs, endpoints, outcomes }: ClientContext,
  chance: Chance,
  options: ConnectOptions,
): Promise<LockClient> {
  const party = { host, process, usesPromises: true };
  const transport = options.transport ?? simulatedTransport(internet, party, ['lockd.v1.msgpack'], () => undefined);
  const check = new OutcomeCheck(host, world);
  outcomes?.push(check);
  const client = await connect({
    endpoints,
    clock: new ClientClock(world, process),
    random: clientRandom(chance),
    sessionTtl: ttlMs,
    ...options,
    transport: new TransportTap(transport, {}, { nowNs: () => 1000 * world.nowUs }, [check]),
  });
  if (outcomes !== undefined) new CallSpy(check).watchClient(client);
  return client;
}
