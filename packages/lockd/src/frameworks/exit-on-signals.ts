import type { Duration } from '@lockd/client';
import { checkDuration, checkNames, errorText, hasMethod, invalid, pendingCloses } from '@lockd/client/for-embed';
import { keptAlive, pause, realClock } from '../support/clock.ts';

/** Options of `exitOnSignals`. */
export interface ExitOptions {
  /**
   * How long the shutdown may take, from the first signal. The default covers every `handover` that the manual advises.
   * If you raise `drain` or another limit of the shutdown, raise this one too.
   *
   * @default '29s'
   */
  readonly deadline?: Duration | undefined;
}

/** Docker, Kubernetes and systemd send the first. PM2, Fly.io and Ctrl-C send the second. */
const SIGNALS = ['SIGTERM', 'SIGINT'] as const;
/** PM2's cluster mode forwards output asynchronously, and would lose the warnings of `close()`. */
const OUTPUT_MS = 100;
/** A count of seconds, as in a platform's grace period, would cut off every job. */
const MIN_DEADLINE_MS = 1000;
/** Global, because a hot reload or a bundler can load this module again. */
const IS_INSTALLED: unique symbol = Symbol.for('lockd.exits-on-signals');
const EXAMPLE = "exitOnSignals(() => locks.close({ drain: '3s' }))";

/**
 * Calls `shutDown` at the first SIGTERM or SIGINT, and ends the process when its promise has settled, and every
 * client that has begun to close has finished. Further signals change nothing, because npm, `node --watch` and execa
 * repeat them. If `shutDown` fails, or outlasts the `deadline`, the cause is printed, and the exit code is 1.
 *
 * Throws LOCKD_INVALID for an invalid or unknown option, and at a second call in one process: pass one function for the
 * whole shutdown.
 *
 * @example
 * exitOnSignals(async () => {
 *   await locks.close({ drain: '3s' });
 *   await pool.end();
 * });
 */
export function exitOnSignals(shutDown: () => PromiseLike<unknown>, options?: ExitOptions): void {
  if (typeof shutDown !== 'function') throw invalid(`exitOnSignals needs a function, as in ${EXAMPLE}`);
  if (options !== undefined && typeof options !== 'object')
    throw invalid("the options of exitOnSignals must be an object, such as { deadline: '59s' }");
  checkNames('exitOnSignals', { deadline: 'any' }, options);
  const deadlineMs = checkDuration(options?.deadline ?? '29s', '`deadline`', MIN_DEADLINE_MS);
  const global = globalThis as { [IS_INSTALLED]?: true };
  if (global[IS_INSTALLED] === true)
    throw invalid(
      'exitOnSignals was already called in this process, and one shutdown would cut off the other: call it once, with a function that closes everything in order',
    );
  global[IS_INSTALLED] = true;
  let running: Promise<void> | undefined;
  for (const signal of SIGNALS) process.on(signal, () => void (running ??= exitAfter(shutDown, deadlineMs)));
}

async function exitAfter(shutDown: () => unknown, deadlineMs: number): Promise<void> {
  const cancelDeadline = realClock.after(deadlineMs, () => {
    fail(`has not ended within ${deadlineMs} ms. Close what it waits for, or raise the option \`deadline\``);
    void exit();
  });
  try {
    const result = shutDown();
    // It may have begun work that it does not await, so only the deadline or an idle event loop ends the process.
    if (!hasMethod(result, 'then')) return fail(`must return a promise, as in ${EXAMPLE}`);
    await keptAlive(Promise.resolve(result));
  } catch (error) {
    fail(`has failed: ${errorText(error)}`);
  }
  // A forgotten `await`, or a failure beside `close()`, must not cut off running jobs.
  await keptAlive(Promise.all(pendingCloses()));
  cancelDeadline();
  await exit();
}

function fail(predicate: string): void {
  process.exitCode = 1;
  process.stderr.write(`lockd: the function of exitOnSignals ${predicate}\n`);
}

async function exit(): Promise<never> {
  await pause(OUTPUT_MS);
  process.exit();
}
