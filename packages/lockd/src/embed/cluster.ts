import { type LockClient, LockdError } from '@lockd/client';
import { type Clock, pause } from '../support/clock.ts';
import { warn } from '../support/log.ts';
import type { Instance, InstanceStatus, SettledState } from './instance.ts';

const POLL_MS = 50;
/** A problem that lasts this long causes a process warning. A takeover or an election is much shorter. */
const WARN_AFTER_MS = 10_000;

/** The cluster behind a client from `embed`. */
export interface EmbeddedCluster {
  /** Reports whether this process can get locks, and if not, why. Never rejects. */
  status(): Promise<InstanceStatus>;
  /**
   * Resolves when startup may continue: with `'ready'`, or with a state that waiting does not improve. Use it for a
   * readiness probe, never for liveness. Rejects with LOCKD_CLOSED if the client is closed first.
   */
  settled(): Promise<SettledState>;
}

/** Creates `client.cluster`, and emits one process warning for each lasting problem. */
export function clusterOf(
  client: LockClient,
  instance: Instance,
  parts: { readonly clock: Clock; readonly isClosing: () => boolean },
): EmbeddedCluster {
  const { clock, isClosing } = parts;
  const status = (): Promise<InstanceStatus> => instance.status(client);

  /** Set from the start of a problem until the client has recovered, so that the warning is not repeated. */
  let cancelWarning: (() => void) | undefined;
  const recovered = (): void => {
    cancelWarning?.();
    cancelWarning = undefined;
  };
  const warnUnlessReady = async (): Promise<void> => {
    const { state, reason } = await status();
    if (state === 'ready') recovered();
    else if (!isClosing()) warn(`this process cannot get locks: ${reason}`);
  };
  const troubled = (): void => {
    cancelWarning ??= clock.after(WARN_AFTER_MS, () => void warnUnlessReady());
  };
  for (const event of ['disconnected', 'suspect'] as const) client.on(event, troubled);
  for (const event of ['connected', 'opened', 'recovered'] as const) client.on(event, recovered);
  if (client.session === 0) troubled();

  return {
    status,
    async settled() {
      while (!isClosing()) {
        const { state } = await status();
        if (state !== 'pending') return state;
        await pause(POLL_MS);
      }
      throw new LockdError('LOCKD_CLOSED', 'the client was closed before the cluster had settled', {
        retryable: false,
        outcome: 'not-applied',
      });
    },
  };
}
