/** What `embed` does about fake timers and jsdom. */
import type { Clock, Transport } from '@lockd/client';
import { NodeStartError } from '../../storage/node-error.ts';
import { applicationTime, keptAlive, realClock, within } from '../../support/clock.ts';
import { hasNodeTimers, isNextTickFaked, NEEDS_NODE_ENVIRONMENT } from '../../support/fake-timers.ts';

const FAKED_NEXT_TICK =
  "fake timers have replaced process.nextTick, which stops all sockets of Node.js: leave 'nextTick' out of `toFake`";
const NEXT_TICK_TIMEOUT_MS = 1000;

export function refuseJsdom(): void {
  if (!hasNodeTimers(globalThis)) throw new NodeStartError('configuration', NEEDS_NODE_ENVIRONMENT, undefined);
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

/** Unlike the SDK's own clock, this one keeps running under fake timers. */
export const clientClock: Clock = {
  now: () => ({ monotonicMs: applicationTime.monotonicMs(), wallMs: applicationTime.wallMs() }),
  after: applicationTime.startTimer,
  endOfTurn: applicationTime.endOfTurn,
};
