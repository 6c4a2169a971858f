import { explain } from '../../explain/lock-text.ts';
import { scheduleOf } from '../../explain/schedule-report.ts';
import { explainSchedule } from '../../explain/schedule-text.ts';
import { isoTime, realClock } from '../../support/clock.ts';
import { withClient } from '../client/connection.ts';
import { EXIT, INTERRUPTIONS } from '../common/exit-codes.ts';
import { zonedTime } from '../common/local-time.ts';
import { print, printError, printJson } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { noteCopiedName } from './copied-name.ts';

/**
 * `lockd watch NAME`: prints the state of a lock, and again after each change, until it is interrupted or its output is
 * closed.
 */
export async function watch(name: string, settings: Settings): Promise<number> {
  await withClient(settings, async (client) => {
    const stopped = new AbortController();
    const stop = (): void => stopped.abort();
    for (const signal of INTERRUPTIONS) process.once(signal, stop);
    // Without these lines, an outage would look like a lock that does not change.
    client.on('disconnected', ({ reason }) => printError(`lockd: disconnected (${reason}); reconnecting`));
    client.on('connected', ({ node }) => printError(`lockd: connected to ${node}`));
    try {
      let isFirst = true;
      for await (const state of client.watch(name, { signal: stopped.signal })) {
        if (isFirst) await noteCopiedName(client, state);
        isFirst = false;
        const nowMs = realClock.wallMs();
        const schedule = scheduleOf(state, nowMs);
        const runs = schedule === undefined ? [] : explainSchedule(name, schedule, nowMs, zonedTime);
        if (settings.isJson) printJson(state);
        else print(`${isoTime(nowMs)}  ${[...runs, ...explain([state], nowMs)].join(' ')}`);
        // Wait for stdout to drain, so that a slow reader skips states instead of causing an ever-growing buffer.
        if (!(await isWritten(stopped.signal))) break;
      }
    } catch (error) {
      if (!stopped.signal.aborted) throw error;
    } finally {
      for (const signal of INTERRUPTIONS) process.off(signal, stop);
    }
  });
  return EXIT.ok;
}

/**
 * Resolves when stdout has taken all earlier output. Resolves with false if it is closed, or if `signal` aborts first.
 */
function isWritten(signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const abort = (): void => resolve(false);
    signal.addEventListener('abort', abort);
    process.stdout.write('', (error) => {
      signal.removeEventListener('abort', abort);
      resolve(error === undefined || error === null);
    });
  });
}
