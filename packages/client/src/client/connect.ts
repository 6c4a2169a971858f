import { Acquiring } from '../api/acquiring.ts';
import { HoldingContext, tracksLocks } from '../api/holding.ts';
import { logWarnings, warningLogOf } from '../api/log/logged-warnings.ts';
import { Names } from '../api/names.ts';
import { checkDuration, checkMetadata, checkName, checkSignal, hasMethod } from '../api/options/checks.ts';
import type { ConnectOptions, DurationSetting } from '../api/options/connect-options.ts';
import { checkOptions } from '../api/options/known-options.ts';
import type { OuterCall } from '../api/options/option-names.ts';
import { checkTracer, type Tracer } from '../api/options/tracer.ts';
import { CriticalSections } from '../api/sections/critical-sections.ts';
import { Shutdown } from '../api/shutdown.ts';
import type { Embedding } from '../connection/transport.ts';
import { ClientCore, type CoreOptions, type CoreParts } from '../core/client-core.ts';
import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { forCaller } from '../errors/callers.ts';
import { invalid } from '../errors/errors.ts';
import { warnOfListenerError } from '../errors/warnings.ts';
import { Schedules } from '../jobs/schedule/schedules.ts';
import { canonicalName, DEFAULT_SESSION_TTL_MS, LIMITS } from '../protocol/index.ts';
import { shortened } from '../support/printable.ts';
import { realClock } from '../time/clock.ts';
import { realRandom } from '../time/random.ts';
import { emitProcessWarning, setClientLog } from '../warnings/warn.ts';
import { ownIdentity } from './identity.ts';
import { type EmbedHooks, LockClient } from './lock-client.ts';
import { targetOf } from './target.ts';

const MAX_CLIENT_NAME_LENGTH = 256;

/**
 * Wraps an error hook, such as `onListenerError`. If the hook itself throws, its error is rethrown later as an uncaught
 * exception, so that it does not interrupt the code that called the hook.
 */
function asLastResort(hook: (error: unknown) => void): (error: unknown) => void {
  return (error) => {
    try {
      hook(error);
    } catch (hookError) {
      queueMicrotask(() => {
        throw hookError;
      });
    }
  };
}

/**
 * Connects to a cluster, opens a session and resolves with the client. Rejects with LOCKD_INVALID (invalid options),
 * LOCKD_NO_QUORUM (no session within `connectTimeout`), LOCKD_UNAUTHORIZED or LOCKD_PROTOCOL (incompatible server).
 * With `background`, it resolves immediately and rejects only for invalid options.
 *
 * A string or an array is short for `{ endpoints }`. Without `endpoints`, the environment names the cluster.
 *
 * Like any open socket, a connected client keeps the process alive until `close` or `unref`. A disconnected client
 * keeps it alive only while a call is pending, or while the client holds a lock whose `signal` property your code has
 * read.
 *
 * @example
 * ```ts
 * const locks = await connect({ endpoints: ['10.0.0.1:7101', '10.0.0.2:7101', '10.0.0.3:7101'] });
 * await locks.withLock('invoice:42', (lock) => sendInvoice(42, lock.token));
 * await locks.close();
 * ```
 */
export function connect(options?: ConnectOptions | string | readonly string[]): Promise<LockClient> {
  return connectFor(undefined, options);
}

/** Everything by which a client of `embed()` or of the test cluster differs from that of `connect()`. */
export interface EmbedCall extends OuterCall {
  readonly hooks?: EmbedHooks;
  /** Set if the first endpoint is the process's own instance. */
  readonly embedding?: Embedding | undefined;
  /** Aborts when the test cluster crashes the client. */
  readonly crashed?: AbortSignal | undefined;
  /** Set by the test cluster. See the constructor of `Shutdown`. */
  readonly isTornDown?: (() => boolean) | undefined;
}

export async function connectFor(
  outer: EmbedCall | undefined,
  given: ConnectOptions | string | readonly string[] | undefined,
): Promise<LockClient> {
  const options: ConnectOptions = typeof given === 'string' || isList(given) ? { endpoints: given } : (given ?? {});
  const { log } = options;
  if (log !== undefined && !hasMethod(log, 'warn'))
    throw invalid('`log` must be a logger with a method `warn`, such as pino() or console');
  // This comes first, because checking the options causes warnings too.
  const stopLogging = logWarnings(log);
  try {
    return await open(outer, options, stopLogging);
  } catch (error) {
    stopLogging();
    throw forCaller(error, undefined, [options]);
  }
}

async function open(outer: EmbedCall | undefined, options: ConnectOptions, onClosed: () => void): Promise<LockClient> {
  checkOptions('connect', options, outer);
  const { clusterId, transport, credentials, ...endpoints } = targetOf(options);
  const { onDisconnect } = options;
  const clientName: unknown = options.clientName ?? 'lockd-client-js/1.0.0-rc.4';
  if (onDisconnect !== undefined && onDisconnect !== 'keep' && onDisconnect !== 'release')
    throw invalid("`onDisconnect` must be 'keep' or 'release'");
  const releasesOnDisconnect = onDisconnect === 'release';
  const metadata = options.metadata === undefined ? undefined : checkMetadata(options.metadata);
  const holding = new HoldingContext(tracksLocks(options));
  const deadlockAfterMs = settingMs(options.deadlockAfter, '`deadlockAfter`', 0) ?? 3000;
  const tracer = checkTracer(options.tracer);
  const connectTimeoutMs = settingMs(options.connectTimeout, '`connectTimeout`', 1);
  // Check the signal before creating `ClientCore`. In a browser its constructor registers a page listener, which would
  // leak if this check threw later.
  const signal = checkSignal(options.signal);
  signal?.throwIfAborted();
  const { core, client } = createClient(
    {
      ...endpoints,
      clusterId,
      isOnRealTime: options.clock === undefined,
      prefix: checkPrefix(options.prefix),
      ttlMs: settingMs(options.sessionTtl, '`sessionTtl`', LIMITS.minTtlMs, LIMITS.maxTtlMs) ?? DEFAULT_SESSION_TTL_MS,
      openOptions:
        releasesOnDisconnect || metadata !== undefined
          ? {
              ...(releasesOnDisconnect ? { releaseOnDisconnect: true } : undefined),
              ...(metadata === undefined ? undefined : { metadata }),
            }
          : null,
      get credentials() {
        return credentials();
      },
      // The client name is only used in server logs, so repair it instead of failing: nodes reject a name that is too
      // long or ends in a lone surrogate.
      clientName: shortened(canonicalName(String(clientName)), MAX_CLIENT_NAME_LENGTH),
      // A custom `clock` indicates a simulation, which must not depend on the real host name or process ID.
      identity: options.identity === false || options.clock !== undefined ? undefined : ownIdentity(),
      life: outer?.hooks?.life,
      connectTimeoutMs: connectTimeoutMs ?? 10_000,
      hasDefaultConnectTimeout: connectTimeoutMs === undefined,
      requestTimeoutMs: settingMs(options.requestTimeout, '`requestTimeout`', 1) ?? 10_000,
      releaseTimeoutMs: settingMs(options.releaseTimeout, '`releaseTimeout`', 1) ?? 5000,
      maxPending: options.maxPending ?? 100_000,
      onReleaseError: options.onReleaseError ?? undefined,
      onListenerError: asLastResort(options.onListenerError ?? warnOfListenerError),
    },
    {
      clock: holding.outside(options.clock ?? outer?.realClock ?? realClock),
      random: options.random ?? realRandom,
      transport,
      embedding: outer?.embedding,
      keepContext: holding.keepContext,
    },
    { holding, tracer, deadlockAfterMs, awaitsRelease: options.awaitRelease !== false, outer, onClosed },
  );
  setClientLog(core.timers.warningClock, options.log === undefined ? emitProcessWarning : warningLogOf(options.log));
  if (options.background === true) {
    holding.outsideOf(() => core.connectInBackground());
    return client;
  }
  const target = { onAbort: () => (core.isOpening ? core.failOpening(signal?.reason) : undefined) };
  if (signal !== undefined) onAbort(signal, target);
  try {
    await holding.outsideOf(() => core.connect());
  } finally {
    offAbort(signal, target);
  }
  return client;
}

/** Builds the parts of a client, and joins them. No constructor calls a hook, so a hook may use a later part. */
function createClient(
  options: CoreOptions,
  coreParts: CoreParts,
  api: {
    holding: HoldingContext;
    tracer: Tracer | undefined;
    deadlockAfterMs: number;
    awaitsRelease: boolean;
    outer: EmbedCall | undefined;
    onClosed: () => void;
  },
): { core: ClientCore; client: LockClient } {
  const { holding, tracer, outer } = api;
  const core: ClientCore = new ClientCore(options, coreParts, {
    onProgress: () => shutdown.check(),
    onSignalRead: (hold) => sections.jobs.use(hold),
    crashed: outer?.crashed,
    hasSchedules: () => schedules.size > 0,
    hasRunningBodies: () => sections.size > 0,
    checkCaller() {
      shutdown.refuseFromOutside();
      return sections.isInside;
    },
  });
  const sections = new CriticalSections(holding, core, api.awaitsRelease, () => shutdown.check());
  const shutdown: Shutdown = new Shutdown(core, sections, api.onClosed, outer?.isTornDown);
  const base = { core, names: new Names(core.prefix), holding, sections, shutdown, tracer };
  const parts = { ...base, acquiring: new Acquiring(base, api.deadlockAfterMs) };
  const schedules = new Schedules({ ...parts, inspect: (name, bounds) => client.inspect(name, bounds) });
  const client: LockClient = new LockClient(parts, schedules, outer?.hooks);
  return { core, client };
}

/** Returns undefined if the option is not set, or comes from an empty environment variable. */
function settingMs(
  value: DurationSetting | undefined,
  what: string,
  minMs: number,
  maxMs?: number,
): number | undefined {
  if (value === undefined || value === '') return undefined;
  // The CLI reads such a text as seconds, and the SDK reads a number as milliseconds.
  if (typeof value === 'string' && /^\d{1,15}$/.test(value))
    throw invalid(`${what} is the string "${value}", which needs a unit: write ${value}s or ${value}ms`);
  return checkDuration(value, what, minMs, maxMs);
}

function isList(given: unknown): given is readonly string[] {
  return Array.isArray(given);
}

function checkPrefix(prefix: string | undefined): string {
  if (prefix !== undefined && prefix !== '') checkName(prefix, '`prefix`');
  return prefix ?? '';
}
