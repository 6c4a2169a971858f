import { groupBy } from '../group-by.ts';
import { type HistoryLine, modeOf } from '../history/history-line.ts';
import { delayNs, type Exemption } from './exemptions.ts';
import { Findings } from './findings.ts';
import { grantsOf } from './tokens.ts';
import type { Verdict } from './verdict.ts';

export interface ExpiryBoundOptions {
  readonly ttlNs: number;
  /** When each leader was first observed. A new leader restarts every TTL and lease at its full length. */
  readonly leadersSinceNs: readonly number[];
  /** Faults that may delay the service, or the answer to a client. */
  readonly exemptions: readonly Exemption[];
  /** Extra time that is allowed for a commit, the message that delivers the grant, and a busy machine. @default 2 s */
  readonly slackNs?: number;
}

/**
 * Extra time allowed during node faults. Leader changes are accounted for separately: this covers slow commits, and a
 * leader that is paused briefly several times.
 */
const BY_BROKEN_NODES_NS = 5e9;
/** A request without a response counts as ended after this time, because its client has died. */
const UNANSWERED_NS = 30e9;

type Grant = ReturnType<typeof grantsOf>[number];

/**
 * Checks that a lock comes free in time when a deadline ends its grant, so that the next waiter is granted it. The
 * deadline is the grant's own lease or `maxHold`. A grant without these ends within the TTL after the last renewal of a
 * holder that died or was frozen. `minHold` and `lockDelay` may keep the name reserved for longer. If the leader
 * changed later, each deadline counts from that change.
 */
export function checkExpiryBound(lines: readonly HistoryLine[], options: ExpiryBoundOptions): Verdict {
  const slackNs = options.slackNs ?? 2e9;
  const findings = new Findings(lines);
  for (const [key, ofKey] of groupBy(lines, (line) => line.key)) {
    const expires = new Map<string, HistoryLine>();
    const released = new Map<string, HistoryLine>();
    const unknown: HistoryLine[] = [];
    for (const line of ofKey) {
      if (line.owner === null) continue;
      if (line.op === 'expire') expires.set(line.owner, line);
      if (line.op === 'release' && line.thief === undefined) released.set(line.owner, line);
      if (line.op === 'acquire' && line.result === 'unknown') unknown.push(line);
    }
    const grants = grantsOf(ofKey).sort((a, b) => a.token - b.token);
    for (let i = 0; i + 1 < grants.length; i++) {
      const grant = grants[i] as Grant;
      const next = grants[i + 1] as Grant;
      const expire = expires.get(grant.owner);
      if (modeOf(grant) !== 'exclusive' || modeOf(next) !== 'exclusive') continue;
      if (expire === undefined || next.queued === undefined || next.disconnected === true) continue;
      const freeNs = latestFreeNs(grant, expire, released.get(grant.owner), next.return, options);
      if (freeNs === undefined || next.queued > freeNs) continue;
      // A third client, whose acquire got no response, may have held the lock between `grant` and `next` without
      // knowing it. That would explain why the waiter `next` got the lock late, so the delay is no violation.
      const mayHaveHeld = ({ call, until }: HistoryLine): boolean =>
        call < next.return && (until ?? call + UNANSWERED_NS) + options.ttlNs + slackNs > grant.return;
      if (unknown.some(mayHaveHeld)) continue;
      const fromNs = Math.min(expire.call, freeNs) - options.ttlNs;
      const putOffNs = delayNs(options.exemptions, fromNs, next.return, next.client, BY_BROKEN_NODES_NS);
      if (putOffNs === undefined) continue;
      findings.judged++;
      const allowedNs = slackNs + putOffNs;
      if (next.return <= freeNs + allowedNs) continue;
      findings.add(
        key,
        `${grant.owner} was gone, and ${next.owner} waited for ${key} ${((next.return - freeNs - allowedNs) / 1e6).toFixed(0)} ms longer than its deadlines and ${allowedNs / 1e6} ms allow`,
        [grant, next, expire],
      );
    }
  }
  return findings.verdict('expiry upper bound', 'ends by a deadline with a live waiter');
}

/**
 * The latest instant at which the lock must be free again, including any `minHold` or `lockDelay`. `undefined` if no
 * deadline applies.
 */
function latestFreeNs(
  grant: Grant,
  expire: HistoryLine,
  release: HistoryLine | undefined,
  untilNs: number,
  { ttlNs, leadersSinceNs }: ExpiryBoundOptions,
): number | undefined {
  const leaderNs = Math.max(0, ...leadersSinceNs.filter((atNs) => atNs <= untilNs));
  // The lock may be granted long after the request. The response is the only upper bound on the time of the grant, so
  // deadlines are counted from the response, or from a later leader change.
  const after = (lengthNs: number): number => Math.max(grant.return, leaderNs) + lengthNs;
  // Decide whether the holder really released the lock. The SDK also sends a release as cleanup after it has lost a
  // lock. That release does not count, so the lock must still become free by its expiry deadline.
  const isGivenBack = release !== undefined && (release.result !== 'unknown' || expire.told === undefined);
  if (isGivenBack) {
    // The holder released the lock, so only `minHold` can still reserve the name.
    if (grant.minHold === undefined || release.return === null) return undefined;
    return Math.max(release.return, after(grant.minHold));
  }
  // The grant ends at its own lease or `maxHold`, whichever is first. A grant with neither ends with its session.
  const own = [
    ...(grant.lease === undefined ? [] : [Math.max(after(grant.lease), expire.latest ?? 0)]),
    ...(grant.maxHold === undefined ? [] : [after(grant.maxHold)]),
  ];
  const endNs = own.length === 0 ? Math.max(expire.call, leaderNs + ttlNs) : Math.min(...own);
  return Math.max(endNs, grant.minHold === undefined ? 0 : after(grant.minHold)) + (grant.lockDelay ?? 0);
}
