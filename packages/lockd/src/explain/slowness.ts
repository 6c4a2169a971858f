/** The sentences of `lockd status` and the dashboard that name what is slow. */
import { latencyText } from '../support/duration-text.ts';

/** What a node has measured, in milliseconds. `roundTrips` is by peer. */
export interface Latencies {
  readonly name: string;
  readonly syncMs?: number | null | undefined;
  readonly eventLoopDelayMs?: number | null | undefined;
  readonly roundTrips?: Readonly<Record<string, number>> | null;
}

/** A latency of this many milliseconds or more is slow. */
const SLOW_MS = 50;

/** Returns one sentence for each resource that is slow: CPU, disk or network. */
export function describeSlowness(nodes: readonly Latencies[]): string[] {
  // A busy event loop also inflates the measured disk and network latencies, so only the excess over its delay counts.
  const loopMs = (name: string): number => nodes.find((node) => node.name === name)?.eventLoopDelayMs ?? 0;
  const links = new Map<string, string>();
  for (const { name, roundTrips } of nodes) {
    for (const [peer, ms] of Object.entries(roundTrips ?? {})) {
      const pair = [name, peer].sort().join(' and ');
      if (ms >= SLOW_MS + 2 * (loopMs(name) + loopMs(peer))) links.set(pair, `${latencyText(ms)} between ${pair}`);
    }
  }
  const loops = nodes
    .filter(({ eventLoopDelayMs }) => (eventLoopDelayMs ?? 0) >= SLOW_MS)
    .map(({ name, eventLoopDelayMs = null }) => `${latencyText(eventLoopDelayMs)} on ${name}`);
  return [
    ...sentence('Busy CPU: the event loop is delayed by', loops),
    ...describeSlowDisks(nodes),
    ...sentence('Slow network: a round trip takes', [...links.values()]),
  ];
}

/** Returns one sentence, or none if no disk is slow. */
export function describeSlowDisks(nodes: readonly Latencies[]): string[] {
  const disks = nodes
    .filter(({ syncMs, eventLoopDelayMs }) => (syncMs ?? 0) >= SLOW_MS + 2 * (eventLoopDelayMs ?? 0))
    .map(({ name, syncMs = null }) => `${latencyText(syncMs)} on ${name}`);
  return sentence('Slow disk: a log write takes', disks);
}

function sentence(start: string, findings: readonly string[]): string[] {
  return findings.length === 0 ? [] : [`${start} ${findings.join(', ')}.`];
}
