import { type Duration, type LockClient, LockdError } from '@lockd/client';
import { DURATION_UNITS, durationMs, LIMITS } from '@lockd/client/protocol';
import type { InitRequest, InitResult } from '../discovery/init.ts';
import { type Clock, pause } from '../support/clock.ts';
import { type Logger, warn } from '../support/log.ts';
import type { Instance, InstanceStatus, SettledState } from './instance.ts';

const POLL_MS = 50;
/** A problem that lasts this long causes a process warning. A takeover or an election is much shorter. */
const WARN_AFTER_MS = 10_000;

/** Options of `cluster.init()`, which are the flags of `lockd init`. */
export interface InitOptions extends Omit<InitRequest, 'pauseMs'> {
  /**
   * Time to wait before the cluster is created, so that the locks of an earlier cluster can expire.
   *
   * @default no pause; if `replaces` is set, until the leases of the replaced cluster have expired
   */
  readonly pause?: Duration | undefined;
}

/** The cluster behind a client from `embed`. */
export interface EmbeddedCluster {
  /** Reports whether this process can get locks, and if not, why. Never rejects. */
  status(): Promise<InstanceStatus>;
  /**
   * Waits for the cluster during the application's startup. Resolves with `'ready'` when this process can get locks.
   * If further waiting would not help, it resolves with `'uninitialized'` (`lockd init` has not run yet) or
   * `'no-quorum'` (no leader for 30 s). Use this method for a readiness probe, never for liveness. Rejects with
   * LOCKD_CLOSED if the client is closed first.
   *
   * @example
   * ```ts
   * const locks = await embed({ peers: 'dns:api', secret: process.env.LOCKD_SECRET });
   * await locks.cluster.settled();
   * server.listen(3000);
   * ```
   */
  settled(): Promise<SettledState>;
  /**
   * Creates the cluster, like `lockd init`, and logs the assumptions under which creating it is safe. Never call this
   * method in startup code or a deploy script: if discovery misses a running cluster, two clusters grant the same
   * locks. Rejects with an `InitError`.
   */
  init(options?: InitOptions): Promise<InitResult>;
}

/** Creates `client.cluster`, and emits one process warning for each lasting problem. The client itself warns if it gets no first session. */
export function clusterOf(
  client: LockClient,
  instance: Instance,
  parts: { readonly clock: Clock; readonly log: Logger | undefined; readonly isClosing: () => boolean },
): EmbeddedCluster {
  const { clock, log, isClosing } = parts;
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

  return {
    status,
    init: async (options) => instance.init(parseInitOptions(options), (line) => log?.info(line)),
    async settled() {
      while (!isClosing()) {
        const { state } = await status();
        if (state !== 'pending') return state;
        await pause(POLL_MS);
      }
      throw new LockdError('LOCKD_CLOSED', 'the client was closed while settled() was waiting for the cluster', {
        retryable: false,
        outcome: 'not-applied',
      });
    },
  };
}

/** Unknown options are rejected, because a misspelt `replaces` or `pause` would skip the pause. */
function parseInitOptions(options: InitOptions | undefined): InitRequest {
  if (options !== undefined && typeof options !== 'object') throw invalid('init takes an object with options');
  const { pause: given, force, replaces, ...rest } = options ?? {};
  const [unknown] = Object.keys(rest);
  if (unknown !== undefined) throw invalid(`init has no option \`${unknown}\`: it takes pause, force and replaces`);
  if (force !== undefined && typeof force !== 'boolean') throw invalid('`force` must be true or false');
  if (replaces !== undefined && (typeof replaces !== 'string' || replaces.trim() === ''))
    throw invalid('`replaces` must be the ID of a cluster');
  return { pauseMs: parseDuration(given, '`pause`'), force, replaces: replaces?.trim() };
}

/** Returns milliseconds, or undefined if the option is not set. Throws LOCKD_INVALID. */
export function parseDuration(given: unknown, what: string): number | undefined {
  if (given === undefined) return undefined;
  const ms = durationMs(given);
  if (ms !== undefined && ms >= 0 && ms <= LIMITS.maxTtlMs * 2) return ms;
  throw invalid(`${what} must be at most two days, in milliseconds or with units (${DURATION_UNITS})`);
}

function invalid(message: string): LockdError {
  return new LockdError('LOCKD_INVALID', message, { retryable: false, outcome: 'not-applied' });
}
