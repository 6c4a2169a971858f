/** Records and evaluates the critical sections of processes that compete for one lock. Times are `sharedNowMs()`. */
import { within } from '@lockd/testkit';
import type { SectionDriver } from '../drivers/driver.ts';
import { sharedNowMs } from '../embedded/history.ts';
import { Histogram } from '../measure/histogram.ts';
import { pause } from '../processes/children.ts';

export interface Round {
  /** The lock's name. Each round needs a new one, because a waiter may outlast its round. */
  readonly name: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly bodyMs: number;
}

/** One call. The times of its body are `Infinity` until it gets that far. */
export interface Section {
  readonly calledMs: number;
  enteredMs: number;
  leftMs: number;
}

export interface RoundFigures {
  readonly callsPerSecond: number;
  readonly p99WaitMs: number;
  readonly longestWaitMs: number;
  /** The grants of the least served process, divided by those of the most served one. 0 if there were none. */
  readonly fairness: number;
  readonly grantsByProcess: readonly number[];
}

/** How long the last call of a round is awaited. A poller that has backed off may need many seconds. */
const DRAIN_MS = 400;

/** Calls the driver in a closed loop during the round. The result includes a call that is still waiting. */
export async function compete(
  driver: SectionDriver,
  { name, startMs, endMs, bodyMs }: Round,
): Promise<readonly Section[]> {
  const sections: Section[] = [];
  const loop = async (): Promise<void> => {
    while (sharedNowMs() < endMs) {
      const section = { calledMs: sharedNowMs(), enteredMs: Infinity, leftMs: Infinity };
      sections.push(section);
      await driver.run(0, name, async () => {
        section.enteredMs = sharedNowMs();
        // A grant after the round has an empty body, so that no body is half recorded when the result is sent.
        if (bodyMs > 0 && section.enteredMs < endMs) await pause(bodyMs);
        section.leftMs = sharedNowMs();
      });
    }
  };
  await pause(Math.max(0, startMs - sharedNowMs()));
  await within(loop(), Math.max(0, endMs - sharedNowMs()) + DRAIN_MS);
  return sections;
}

/** A wait that is pending at the end of the round counts up to that end. Throws if two bodies overlap. */
export function figuresOf(byProcess: readonly (readonly Section[])[], { name, startMs, endMs }: Round): RoundFigures {
  const sections = byProcess.flat();
  const bodies = sections.filter(({ enteredMs }) => enteredMs < Infinity).sort((a, b) => a.enteredMs - b.enteredMs);
  let freeMs = -Infinity;
  for (const { enteredMs, leftMs } of bodies) {
    if (enteredMs < freeMs)
      throw new Error(
        `two bodies overlap under the lock ${name}, ${Math.round(enteredMs - startMs)} ms into the round`,
      );
    freeMs = leftMs;
  }
  const waits = new Histogram();
  for (const { calledMs, enteredMs } of sections) waits.record((Math.min(enteredMs, endMs) - calledMs) * 1000);
  const countGrants = (some: readonly Section[]): number => some.filter(({ enteredMs }) => enteredMs < endMs).length;
  const grantsByProcess = byProcess.map(countGrants);
  return {
    callsPerSecond: (countGrants(sections) * 1000) / (endMs - startMs),
    p99WaitMs: waits.percentile(99) / 1000,
    longestWaitMs: waits.max / 1000,
    fairness: Math.min(...grantsByProcess) / Math.max(1, ...grantsByProcess),
    grantsByProcess,
  };
}
