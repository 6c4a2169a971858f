import type { ClientParts } from '../../api/acquiring.ts';
import { isTransient } from '../../errors/transient.ts';
import type { NameInfo } from '../../protocol/index.ts';
import { sleep } from '../../time/sleep.ts';
import type { SpreadId } from './spread-options.ts';

/** The parts of the client that a spread uses. */
export interface SpreadParts extends ClientParts {
  /** The names that this client spreads. */
  readonly active: Set<string>;
  list(prefix: string, signal: AbortSignal): Promise<readonly NameInfo[]>;
  watch(name: string, signal: AbortSignal): AsyncIterable<NameInfo>;
}

/** What the parts of one spread share. */
export interface SpreadContext<Id extends SpreadId = never> extends SpreadParts {
  readonly name: string;
  /** Aborts at `stop()`, and when `close()` begins. */
  readonly stopped: AbortSignal;
  /** Passes an error to `onError`. */
  report(error: unknown, id?: Id): void;
}

/** The pause before a request is repeated that has failed for a lasting reason, such as a missing right. */
const REFUSED_PAUSE_MS = 10_000;
const OUTAGE_PAUSE_MS = 1000;

/** Whether the error is a busy lock, or the effect of an outage, which the client reports by itself. */
export function isRoutine(error: unknown): boolean {
  return isTransient(error, 'loss', 'unknownOutcome');
}

/** Reports the failure of one of the spread's own requests, if it needs that. Returns the pause before the next one. */
export function pauseAfter(error: unknown, context: SpreadContext): number {
  if (!context.stopped.aborted && !isRoutine(error)) context.report(error);
  return isTransient(error, 'overload') || isRoutine(error) ? OUTAGE_PAUSE_MS : REFUSED_PAUSE_MS;
}

/** A pause of one of the spread's loops. It ends early when the spread stops, or when `wakers` are called. */
export function pause({ core, stopped }: SpreadContext, ms: number, wakers?: Set<() => void>): Promise<unknown> {
  return sleep(core.timers, ms, { timer: 'referenced', signals: [stopped], wakers });
}
