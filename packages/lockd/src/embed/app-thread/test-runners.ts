/** What `embed` does about fake timers and jsdom. */
import type { Clock, Transport } from '@lockd/client';
import { NodeStartError } from '../../storage/node-error.ts';
import {
  fakeDateOffsetMs,
  hasNodeTimers,
  isNextTickFaked,
  keptAlive,
  NEEDS_NODE_ENVIRONMENT,
  preciseMs,
  realClock,
  startTimer,
  within,
} from '../../support/clock.ts';

const FAKED_NEXT_TICK =
  "fake timers have replaced process.nextTick, which stops all sockets of Node.js: leave 'nextTick' out of `toFake`";
const NEXT_TICK_TIMEOUT_MS = 1000;

export function refuseJsdom(): void {
  if (!hasNodeTimers()) throw new NodeStartError('configuration', NEEDS_NODE_ENVIRONMENT, undefined);
}

/** Rejects with a {@link NodeStartError} if a test runner has removed something that lockd cannot replace. */
export async function checkTestEnvironment(): Promise<void> {
  refuseJsdom();
  if (!isNextTickFaked()) return;
  // Sockets do work while a test keeps advancing its timers.
  const tick = new Promise<true>((resolve) => process.nextTick(resolve, true));
  if ((await keptAlive(within(realClock, NEXT_TICK_TIMEOUT_MS, tick))) === undefined)
    throw new NodeStartError('configuration', FAKED_NEXT_TICK, undefined);
}

/** Names the cause in the client's errors, if `process.nextTick` is faked after the start. */
export function diagnosingFakeTimers(transport: Transport): Transport {
  return { ...transport, diagnose: () => (isNextTickFaked() ? FAKED_NEXT_TICK : transport.diagnose?.()) };
}

/**
 * Returns the clock of a new client. It runs in real time, like the node that expires its session. Its date starts at
 * the application's, so that a test can choose the tick of a schedule.
 */
export function clientClock(): Clock {
  const offsetMs = fakeDateOffsetMs();
  return {
    now: () => ({ monotonicMs: preciseMs(realClock), wallMs: realClock.wallMs() + offsetMs }),
    after: startTimer,
    endOfTurn: (callback) => realClock.endOfTurn(callback),
  };
}
