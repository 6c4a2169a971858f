/** Finds the instances whose calls wait for a limiter. The CLI and the dashboard share this. */

import { backlogOfMark, type HolderInfo, LIMITER_METADATA, type NameInfo, type Owner } from '@lockd/client/protocol';
import type { LimiterState } from './limiter-state.ts';

type Request = Pick<HolderInfo, 'session' | 'handle' | 'identity' | 'metadata' | 'since'>;

export interface WaitingInstance extends Pick<Owner, 'session' | 'identity' | 'metadata'> {
  /** How many of its calls the cluster sees waiting. More can be in its backlog. 0 if only `backlog` shows any. */
  readonly seenCount: number;
  /** The instance's number of waiting calls, if its latest request reports that number. */
  readonly backlog: number | undefined;
  /** When the cluster queued or granted that request. */
  readonly reportedAt: number | undefined;
  /** The oldest of its waiting calls was made no later than this. */
  readonly since: number | undefined;
}

export interface LimiterWaits {
  /** The instance with the oldest call first. */
  readonly instances: readonly WaitingInstance[];
  /** The locks of the rates that stop waiting calls, and of those for which an excess does. */
  readonly awaitedRates: readonly NameInfo[];
  readonly exceededRates: readonly NameInfo[];
  /** In a pause: the permits that are older than it. Their calls may run, or wait. */
  readonly unclearCount: number;
}

export function isPaused({ pause }: LimiterState): boolean {
  return pause !== undefined && pause.holderCount + (pause.reservationCount ?? 0) > 0;
}

/**
 * A waiting call is in the queue of the concurrency. Or it has that permit, and then waits in the queue of a rate, or
 * polls a pause.
 */
export function waitsOf({ calls, pause, rates }: LimiterState): LimiterWaits {
  const holders = (calls?.holders ?? []).filter(({ isDisconnected }) => isDisconnected !== true);
  const pausedAt = Math.min(...[...(pause?.holders ?? []), ...(pause?.reservations ?? [])].map(({ token }) => token));
  const inPause = holders.filter(({ token }) => token > pausedAt);
  const queued = connectedWaiters(calls);
  const callsFor = (rate: NameInfo): Request[] => connectedWaiters(rate).filter((waiter) => !isExcess(waiter));
  const seen = Map.groupBy([...queued, ...inPause], ({ session }) => session);
  const requests = Map.groupBy([...holders, ...queued], ({ session }) => session);
  const waiters = Map.groupBy([...queued, ...inPause, ...rates.flatMap(callsFor)], ({ session }) => session);
  const instances = Array.from(waiters, ([session, waiting]) =>
    instanceOf(waiting, requests.get(session) ?? [], seen.get(session)?.length ?? 1),
  );
  // A permit from before a pause can have a backlog behind it. Its call may be running, so it gives no waiting time.
  const unclear = [...(Number.isFinite(pausedAt) ? requests : [])]
    .filter(([session]) => !waiters.has(session))
    .map(([, permits]) => ({ ...instanceOf(permits, permits, 0), since: undefined }))
    .filter(({ backlog }) => backlog !== undefined);
  return {
    instances: [...instances.sort((a, b) => (a.since ?? 0) - (b.since ?? 0)), ...unclear],
    awaitedRates: rates.filter((rate) => callsFor(rate).length > 0),
    exceededRates: rates.filter((rate) => connectedWaiters(rate).some(isExcess)),
    unclearCount: Number.isFinite(pausedAt) ? holders.length - inPause.length : 0,
  };
}

/** Returns the fraction of a rate that recent starts have used. */
export function shareOf({ semaphore, limit }: NameInfo): number {
  return (semaphore?.taken ?? 0) / (limit ?? 1);
}

function connectedWaiters(info: NameInfo | undefined): Request[] {
  return (info?.waiters ?? []).filter(({ isSkipped }) => isSkipped !== true);
}

function isExcess({ metadata }: Request): boolean {
  return backlogOfMark(metadata?.[LIMITER_METADATA.backlog])?.count === 0;
}

/** `requests` are the instance's requests for concurrency permits, of which only the latest has a current backlog. */
function instanceOf(waiting: readonly Request[], requests: readonly Request[], seenCount: number): WaitingInstance {
  const { session, identity, metadata: { group: _group, ...metadata } = {} } = waiting[0] as Request;
  const latest = requests.toSorted((a, b) => a.handle - b.handle).at(-1);
  const backlog = backlogOfMark(latest?.metadata?.[LIMITER_METADATA.backlog]);
  const times = waiting.flatMap(({ since }) => since ?? []);
  if (backlog !== undefined && latest?.since !== undefined) times.push(latest.since - backlog.waitedMs);
  const since = times.length === 0 ? undefined : Math.min(...times);
  return {
    session,
    ...(identity && { identity }),
    metadata,
    seenCount,
    backlog: backlog?.count,
    reportedAt: latest?.since,
    since,
  };
}
