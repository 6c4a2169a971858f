import { sleep, within } from '../../support/clock.ts';
import type { RequestFailure } from '../../support/request-connection.ts';
import { ControlConnection, type Dialer, unreachableAfter } from './control-connection.ts';
import { DISCOVERY_TIMEOUT_MS, type Discover } from './prober.ts';
import { addressOf } from './protocol.ts';

/** Instances usually join within 2 s. This also covers the leader's check of a peer port that drops packets. */
const JOIN_MS = 10_000;
const POLL_MS = 100;

/** An instance that is not ready in the new cluster. */
export interface NotJoined {
  readonly address: string;
  readonly reason: string;
}

/** Waits for the discovered instances to join a new cluster, and resolves to those that have not. Never rejects. */
export async function awaitJoining(
  clusterId: string,
  environment: Dialer & { readonly discover: Discover },
): Promise<NotJoined[]> {
  const { clock, discover } = environment;
  const clients = await within(clock, DISCOVERY_TIMEOUT_MS, discover()).catch(() => undefined);
  const endMs = clock.nowMs() + JOIN_MS;
  const watch = async (client: string): Promise<NotJoined[]> => {
    const connection = new ControlConnection(client, environment);
    const notJoined = (reason: string): NotJoined[] => [{ address: addressOf(client), reason }];
    try {
      for (;;) {
        const { state, reason, cluster } = await connection.report();
        if (state === 'ready')
          return cluster?.id === clusterId ? [] : notJoined(`it belongs to cluster ${cluster?.id}`);
        if (clock.nowMs() >= endMs) return notJoined(reason ?? state);
        await sleep(clock, POLL_MS);
      }
    } catch (error) {
      return notJoined(`it cannot be reached (${unreachableAfter(client, error as RequestFailure).reason})`);
    } finally {
      connection.close();
    }
  };
  return (await Promise.all([...new Set(clients)].map(watch))).flat();
}
