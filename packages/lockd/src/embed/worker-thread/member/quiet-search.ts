/**
 * How the instances of a large fleet search for a leader during a long outage. If each kept querying a large random
 * sample, the TLS handshakes would take most of a core. Instead, each keeps a few connections open, if possible to the
 * voters, and opens at most one more a second. News of a leader spreads over the open connections.
 */

import { BACK_OFF_AFTER_MS } from '../../../cluster/timing.ts';
import type { Unreachable } from '../../discovery/control-connection.ts';
import type { ProbePlan, ProbeResults } from '../../discovery/prober.ts';
import type { Report } from '../../discovery/protocol.ts';

const SMALL_FLEET = 10;
/** Number of open connections that a probe uses, and the limit of the lists of `Leads`. */
const FEW = 3;
/** One in this many probes dials a random address. */
const RANDOM_EVERY = 4;

/** Where a leader is likely to appear. All addresses are client URLs. */
export interface Leads {
  readonly probes: number;
  readonly discovered: readonly string[];
  readonly answered: readonly string[];
  /** The voters that reports have named, the latest first. */
  readonly voters: readonly string[];
  /** Addresses that discovery has added, and that have not responded yet. A voter may return at one. */
  readonly added: readonly string[];
  /** The last failures of the voters, of `added` and of a few silent addresses, the oldest first. */
  readonly failures: readonly Unreachable[];
}

export const NO_LEADS: Leads = { probes: 0, discovered: [], answered: [], voters: [], added: [], failures: [] };

export function isLargeFleet(instances: number): boolean {
  return instances > SMALL_FLEET;
}

/** Whether a search among this many instances must back off. */
export function backsOff(instances: number, searchedMs: number): boolean {
  return isLargeFleet(instances) && searchedMs >= BACK_OFF_AFTER_MS;
}

export function leadsAfter(previous: Leads, own: Report, probe: ProbeResults): Leads {
  const { discovered, answered, unreachable } = probe;
  const reports = [own, ...probe.reports].sort((one, other) => other.index - one.index);
  // A member's own report has its current address, which may differ from the one in the log.
  const named = reports
    .flatMap(({ members }) => members.filter(({ role }) => role === 'voter'))
    .flatMap(({ name, client }) => reports.find((report) => report.name === name)?.client ?? client ?? []);
  const voters = named.length === 0 ? previous.voters : [...new Set(named)].slice(0, 2 * FEW);
  const before = new Set(previous.discovered.length === 0 ? discovered : previous.discovered);
  const added = [...discovered.filter((client) => !before.has(client)), ...previous.added]
    .filter((client) => client !== own.client && discovered.includes(client) && !answered.includes(client))
    .slice(0, FEW);
  const asked = [...answered, ...unreachable.map(({ client }) => client)];
  const all = [...previous.failures.filter(({ client }) => !asked.includes(client)), ...unreachable];
  const silent = all.filter(({ client, isRefused }) => !isRefused && discovered.includes(client)).slice(0, FEW);
  const failures = all.filter((each) => [...voters, ...added].includes(each.client) || silent.includes(each));
  return { probes: previous.probes + 1, discovered, answered, voters, added, failures };
}

/** Returns whom the next probe queries. `hints` are instances that are said to have a leader. */
export function quietPlan(leads: Leads, hints: readonly string[]): Pick<ProbePlan, 'known' | 'sampleSize'> {
  const { probes, answered, voters, added, failures } = leads;
  const isOpen = (client: string): boolean => answered.includes(client);
  const failed = failures.map(({ client }) => client);
  // While no voter is known, a cluster may hide behind a silent address.
  const wanted = [...hints, ...voters, ...added, ...(voters.length === 0 ? failed : [])];
  const open = [...new Set([...wanted.filter(isOpen), ...answered])].slice(0, FEW);
  if (probes % RANDOM_EVERY === 0) return { known: open, sampleSize: 1 };
  const isCutOff = voters.length > 0 && !voters.some(isOpen);
  const closed = wanted.filter((client) => !isOpen(client));
  closed.sort((one, other) => failed.indexOf(one) - failed.indexOf(other));
  return { known: [...open, ...closed.slice(0, isCutOff || probes % 2 === 0 ? 1 : 0)], sampleSize: 0 };
}
