import { LockdError, ofLock } from '../errors/errors.ts';
import type { NameInfo } from '../protocol/index.ts';
import { lockdCommand } from '../support/shell-word.ts';
import type { LimiterContext } from './context.ts';
import { estimateOf } from './costs.ts';
import { hasConcurrency, type LimiterCost, type Limits } from './limiter-options.ts';
import type { RateLimit } from './rate-limit.ts';
import { paused, SLOW_CLUSTER, usedUp, WaitReason } from './wait-reason.ts';

/** A call gives the cluster this long to respond to a request, even if the call's `wait` is shorter. */
export const RESPONSE_TIMEOUT_MS = 1000;
/** The `retryAfterMs` for a rate whose permits have just been freed, or are about to be. */
const RETRY_SOON_MS = 1000;

interface RefusedCall {
  readonly name: string;
  readonly waitMs: number;
  readonly cost: LimiterCost;
  readonly limits: () => Limits;
}

/**
 * Returns the error for a call that has not started within its `wait`. `last` is the call's latest known wait reason.
 * The error has a `cause` only if the cluster did not respond.
 */
export async function refusalOf(context: LimiterContext, call: RefusedCall, last: WaitReason): Promise<LockdError> {
  const { name, waitMs } = call;
  const needsRead = waitMs > 0 || last.rateToRead?.isTimedByLeader === true;
  const latest = needsRead ? await readReason(context, call, last) : last;
  // For a try, `last` is only a moment old. So if `readReason` has failed or timed out, report `last` instead.
  const found = waitMs === 0 && (latest === SLOW_CLUSTER || !(latest instanceof WaitReason)) ? last : latest;
  const cause = found === SLOW_CLUSTER ? context.parts.core.noResponse(RESPONSE_TIMEOUT_MS, 'not-applied') : found;
  const when = waitMs === 0 ? 'now' : `within ${waitMs} ms`;
  const text = `the limiter ${JSON.stringify(name)} could not start the call ${when}: ${cause.message}`;
  const traits = { retryable: true, outcome: 'not-applied' } as const;
  if (!(cause instanceof WaitReason))
    return ofLock(name, new LockdError('LOCKD_WAIT_TIMEOUT', text, { ...traits, cause }));
  const { retryAfterMs } = cause;
  const options = { ...traits, detail: retryAfterMs === undefined ? {} : { retryAfterMs } };
  const code = waitMs === 0 ? 'LOCKD_BUSY' : 'LOCKD_WAIT_TIMEOUT';
  const why = lockdCommand('why', `${context.parts.core.prefix}${name}`);
  return ofLock(name, new LockdError(code, `${text}. ${why} shows the limits in force`, options));
}

/**
 * Reads the limiter's pause and rates from the cluster, because an outage or a pause may have begun since the wait
 * reason `last` was recorded. Resolves with the present `WaitReason`, or with the error of a failed read.
 */
function readReason(context: LimiterContext, { name, limits, cost }: RefusedCall, last: WaitReason): Promise<Error> {
  const { timers } = context.parts.core;
  const read = async (): Promise<WaitReason> => {
    const { rates } = limits();
    const [pauseRestMs, ...states] = await Promise.all([
      context.pauses.restMs(name),
      ...rates.map((rate) => readRate(context, rate)),
    ]);
    if (pauseRestMs > 0) return paused(pauseRestMs);
    const costs = rates.map((rate) => estimateOf(cost, rate) ?? 0);
    // Calls hold concurrency permits while they wait for a rate. So if the limiter has a `concurrency`, a used-up rate
    // can also delay a call whose cost for that rate is 0.
    const delaysCall = (n: number): boolean =>
      (states[n] as NameInfo).waiterCount > 0 && (costs[n] !== 0 || hasConcurrency(limits()));
    const at = rates.findIndex(({ wireName }, n) =>
      last.rateToRead === undefined ? last !== SLOW_CLUSTER && delaysCall(n) : wireName === last.rateToRead.wireName,
    );
    const rate = rates[at];
    if (rate === undefined) return last;
    return usedUp(rate, msUntilFreed(rate, states[at] as NameInfo, costs[at] as number, timers.now().wallMs));
  };
  return new Promise((resolve) => {
    const cancel = timers.lastingAlarmIn(RESPONSE_TIMEOUT_MS, () => resolve(SLOW_CLUSTER), true);
    void read().then(resolve, resolve).finally(cancel);
  });
}

/** Reads the state of a rate's semaphore. Calls that are refused together share one read. */
function readRate({ parts: { core }, rateReads }: LimiterContext, { wireName }: RateLimit): Promise<NameInfo> {
  const read = (): Promise<NameInfo> =>
    (core.calls.read('inspect', [wireName]) as Promise<NameInfo>).finally(() => rateReads.delete(wireName));
  const state = rateReads.get(wireName) ?? read();
  rateReads.set(wireName, state);
  return state;
}

/**
 * Returns the time until the oldest permits of a rate are freed, or undefined if the `state` of the rate's semaphore
 * does not show the time.
 */
function msUntilFreed(rate: RateLimit, state: NameInfo, cost: number, wallMs: number): number | undefined {
  const { holders, waiterCount, reservations: [oldest] = [], semaphore, limit } = state;
  // Unless the rate is timed by the leader, each client frees its held permits with its own timers. So the time is
  // known only if the semaphore has no holders, and all taken permits are reservations.
  if (!rate.isTimedByLeader) return holders.length === 0 ? oldest?.restMs : undefined;
  const freePermits = Math.min(rate.permits, limit ?? rate.permits) - (semaphore?.taken ?? 0);
  if (waiterCount === 0 && rate.permitsFor(cost) <= freePermits) return RETRY_SOON_MS;
  const since = holders[0]?.since;
  if (since === undefined) return oldest?.restMs;
  // The oldest holder releases its permits when their `minHold` ends, so compute the time until then. A negative time
  // means that the holder has probably crashed, and its permits stay taken until their lease expires. `Math.abs` then
  // gives the time by which the release is overdue. That time keeps growing, so retries back off.
  const heldRestMs = Math.max(RETRY_SOON_MS, Math.abs(Math.min(since - wallMs, 0) + rate.minHoldMs));
  return Math.min(heldRestMs, oldest?.restMs ?? heldRestMs);
}
