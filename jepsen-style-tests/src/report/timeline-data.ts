import type { ClusterEvent } from '../cluster/cluster.ts';
import type { HistoryLine } from '../history/history-line.ts';
import type { FaultRecord } from '../nemesis/fault.ts';
import { END, type End, type Hold, type Refusal, type RoleSpan, type TimelineData } from './timeline-format.ts';

export interface TimelineInput {
  readonly lines: readonly HistoryLine[];
  readonly faults: readonly FaultRecord[];
  readonly events: readonly ClusterEvent[];
  readonly startNs: number;
  readonly endNs: number;
}

export function timelineData({ lines, faults, events, startNs, endNs }: TimelineInput): TimelineData {
  const ms = (instantNs: number): number => Math.round((instantNs - startNs) / 1e5) / 10;
  const keys = index();
  const clients = index();
  const releases = new Map<string, HistoryLine>();
  const expires = new Map<string, HistoryLine>();
  const stolen = new Set<string>();
  const rate: number[] = Array.from({ length: Math.max(1, Math.ceil((endNs - startNs) / 1e9)) }, () => 0);
  for (const line of lines) {
    if (line.thief !== undefined) stolen.add(`${line.key} ${line.owner}`);
    else if (line.op === 'release') releases.set(`${line.key} ${line.owner}`, line);
    if (line.op === 'expire') expires.set(`${line.key} ${line.owner}`, line);
    const second = Math.floor(((line.return ?? 0) - startNs) / 1e9);
    if (line.return !== null && second >= 0 && second < rate.length) rate[second] = (rate[second] as number) + 1;
  }
  const holds: Hold[] = [];
  const refusals: Refusal[] = [];
  for (const line of lines.toSorted((a, b) => a.call - b.call)) {
    if (line.op !== 'acquire') continue;
    const client = clients.of(line.client);
    const key = keys.of(line.key);
    if (line.result === 'ok' && line.return !== null) {
      const id = `${line.key} ${line.owner}`;
      const release = releases.get(id);
      const expire = expires.get(id);
      const isLost = expire?.told !== undefined;
      const isAbandoned = !isLost && release?.result !== 'ok' && expire !== undefined;
      const end = isLost ? expire.told : isAbandoned ? expire.call : (release?.call ?? endNs);
      holds.push([
        client,
        key,
        ms(line.call),
        ms(line.return),
        ms(Math.max(end, line.return)),
        line.token ?? 0,
        isLost ? lossOf(line, expire, stolen.has(id)) : isAbandoned ? END.abandoned : END.released,
      ]);
    } else {
      const end = line.return ?? line.until ?? line.call;
      refusals.push([client, key, ms(line.call), ms(Math.max(end, line.call)), line.result !== 'fail']);
    }
  }

  const names = [...new Set(events.map(({ node }) => node))].sort();
  const nodes = names.map((name) => {
    const own = events.filter(({ node }) => node === name);
    const roles = own.map((event, at): RoleSpan => {
      const until = own[at + 1]?.atNs ?? endNs;
      const reported = event.status?.role ?? (event.isAway === true ? 'away' : 'silent');
      const role = reported === 'quarantined' ? 'damaged' : reported;
      return [ms(event.atNs), ms(until), role, event.status?.term ?? 0];
    });
    return { name, roles };
  });
  return {
    lengthMs: ms(endNs),
    keys: keys.names,
    clients: clients.names,
    holds,
    refusals,
    nodes,
    faults: faults.map((fault) => ({
      kind: fault.kind,
      track: fault.track,
      target: fault.target,
      fromMs: ms(fault.startNs),
      toMs: ms(fault.endNs),
      worked: fault.worked,
      evidence: fault.evidence,
    })),
    rate,
  };
}

/** Returns why a grant ended, for a holder that was notified of its loss. */
function lossOf(grant: HistoryLine, expire: HistoryLine, isStolen: boolean): End {
  const ownNs = Math.min(grant.lease ?? Infinity, grant.maxHold ?? Infinity);
  // Treat a loss after at least 60 % of the lease as a normal expiry. The threshold is below 100 % because the SDK
  // starts the lease when it sends the request, and reports the loss early to be safe.
  if (expire.told !== undefined && expire.told - grant.call >= ownNs * 0.6) return END.expired;
  return isStolen ? END.stolen : END.lost;
}

function index(): { readonly names: string[]; of(name: string): number } {
  const known = new Map<string, number>();
  const names: string[] = [];
  return {
    names,
    of(name) {
      let at = known.get(name);
      if (at === undefined) {
        at = names.length;
        known.set(name, at);
        names.push(name);
      }
      return at;
    },
  };
}
