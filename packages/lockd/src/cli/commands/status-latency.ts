/** The sentences of `lockd status` that name what is slow. */
import { latencyText } from '../../support/duration-text.ts';
import type { StatusRow } from '../client/cluster-status.ts';

/** `lockd status` reports a latency of this many milliseconds or more as slow. */
const SLOW_MS = 50;

/** Returns one sentence for each resource that is slow: CPU, disk or network. */
export function describeSlowness(nodes: readonly StatusRow[]): string[] {
  // A busy event loop also inflates the measured disk and network latencies, so only the excess over its delay counts.
  const loopMs = (name: string): number => nodes.find((node) => node.name === name)?.eventLoopDelayMs ?? 0;
  const slowOn = (valueOf: (node: StatusRow) => number | null, allowanceOf: (name: string) => number): string[] =>
    nodes
      .filter((node) => (valueOf(node) ?? 0) >= SLOW_MS + allowanceOf(node.name))
      .map((node) => `${latencyText(valueOf(node))} on ${node.name}`);
  const links = new Map<string, string>();
  for (const { name, roundTrips } of nodes) {
    for (const [peer, ms] of Object.entries(roundTrips ?? {})) {
      const pair = [name, peer].sort().join(' and ');
      if (ms >= SLOW_MS + 2 * (loopMs(name) + loopMs(peer))) links.set(pair, `${latencyText(ms)} between ${pair}`);
    }
  }
  const loops = slowOn(
    (node) => node.eventLoopDelayMs,
    () => 0,
  );
  const disks = slowOn(
    (node) => node.syncMs,
    (name) => 2 * loopMs(name),
  );
  return [
    ...sentence('Busy CPU: the event loop is delayed by', loops),
    ...sentence('Slow disk: a log write takes', disks),
    ...sentence('Slow network: a round trip takes', [...links.values()]),
  ];
}

function sentence(start: string, findings: readonly string[]): string[] {
  return findings.length === 0 ? [] : [`${start} ${findings.join(', ')}.`];
}
