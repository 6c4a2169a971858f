import { hostname } from 'node:os';
import { type HeldLock, type LockClient, LockdError } from '@lockd/client';
import { LIMITS, shortened, withoutSecrets } from '@lockd/client/protocol';
import { keepAlive, pause, realClock } from '../../support/clock.ts';
import { askNode } from '../../support/node-connection.ts';
import { accessOf } from '../client/access.ts';
import { connectFor, failureOf } from '../client/connection.ts';
import { endpointsOf } from '../client/target.ts';
import { CommandFailure, EXIT, exitCodeFor } from '../common/exit-codes.ts';
import { printError } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';
import { FORWARDED, runGuarded } from './guarded-command.ts';
import { describeQueue, printWhileWaiting } from './queue-notice.ts';

/** Nodes are probed only after this delay. A healthy cluster has opened a session by then. */
const PROBE_DELAY_MS = 500;
const ANSWER_TIMEOUT_MS = 2000;
/** Bounds of the time to find a node. Even with a short -w there must be time for an election. */
const SHORTEST_CONNECT_MS = 2000;
const LONGEST_CONNECT_MS = 10_000;

/** `lockd run NAME … -- COMMAND`: like flock(1), for a cluster. Resolves to the exit code. */
export async function run(name: string, command: readonly string[], settings: Settings): Promise<number> {
  const precedenceOf = (flag: string): number => (settings.flag(flag) ? settings.precedence(flag) : 0);
  const [shared, exclusive] = [precedenceOf('shared'), precedenceOf('exclusive')];
  if (shared > 0 && shared === exclusive) throw usage('-s and -x are mutually exclusive');
  const isShared = shared > exclusive;
  const wait = settings.text('wait');
  const [nonblock, waits] = [precedenceOf('nonblock'), wait === undefined ? 0 : settings.precedence('wait')];
  if (nonblock > 0 && nonblock === waits) throw usage('-n and -w are mutually exclusive');
  const waitMs = nonblock > waits ? 0 : Math.min(settings.duration('wait') ?? Infinity, LIMITS.maxDurationMs);
  const conflictCode = settings.integer('conflict-exit-code') ?? EXIT.failed;
  if (conflictCode > 255) throw usage(`-E ${conflictCode}: expected an exit code from 0 to 255`);
  const [program] = command;
  if (program === undefined || program === '') throw usage(`no command: lockd run NAME -- COMMAND ARGUMENTS…`);

  const release = keepAlive();
  const interrupted = new AbortController();
  const interruption = new Promise<undefined>((resolve) => {
    interrupted.signal.addEventListener('abort', () => resolve(undefined), { once: true });
  });
  const onSignal = (signal: NodeJS.Signals): void => interrupted.abort(signal);
  for (const signal of FORWARDED) process.on(signal, onSignal);
  try {
    const sessionTtl = settings.duration('session-ttl');
    const connecting = connectFor(settings, {
      clientName: 'lockd-run',
      metadata: { host: hostname(), pid: String(process.pid), command: shortened(program, 200) },
      connectTimeout:
        waitMs === 0 ? LONGEST_CONNECT_MS : Math.min(Math.max(waitMs, SHORTEST_CONNECT_MS), LONGEST_CONNECT_MS),
      ...(sessionTtl === undefined ? {} : { sessionTtl }),
    });
    const client = await Promise.race([
      connecting,
      interruption,
      ...(waitMs === 0 ? [rejectIfUnreachable(settings)] : []),
    ]);
    // The command was interrupted before the client held anything.
    if (client === undefined) return exitCodeFor(interrupted.signal.reason as NodeJS.Signals);
    const lock = await acquire(client, name, { waitMs, isShared, conflictCode, interrupted: interrupted.signal });
    if (typeof lock === 'number') {
      await client.close();
      return lock;
    }
    for (const signal of FORWARDED) process.off(signal, onSignal);
    const exitCode = await runGuarded(client, lock, command, { close: settings.flag('close') });
    // Releases the lock. If the release cannot be confirmed, the client reports that itself.
    await client.close();
    return exitCode;
  } finally {
    release();
  }
}

async function acquire(
  client: LockClient,
  name: string,
  options: {
    readonly waitMs: number;
    readonly isShared: boolean;
    readonly conflictCode: number;
    readonly interrupted: AbortSignal;
  },
): Promise<HeldLock | number> {
  const deadlineMs = realClock.nowMs() + options.waitMs;
  const stopPrinting = process.stderr.isTTY ? printWhileWaiting(client, name) : undefined;
  try {
    for (let waitMs = options.waitMs; ; waitMs = Math.max(0, Math.ceil(deadlineMs - realClock.nowMs()))) {
      const result = await acquireOnce(client, name, waitMs, options);
      if (result !== undefined) return result;
    }
  } finally {
    stopPrinting?.();
  }
}

/**
 * Returns undefined if the request lost its place in the queue and there is time left. This happens if the session
 * expired during an outage.
 */
async function acquireOnce(
  client: LockClient,
  name: string,
  waitMs: number,
  options: { readonly isShared: boolean; readonly conflictCode: number; readonly interrupted: AbortSignal },
): Promise<HeldLock | number | undefined> {
  try {
    return await client.acquire(name, {
      wait: waitMs,
      mode: options.isShared ? 'shared' : 'exclusive',
      signal: options.interrupted,
      metadata: { host: hostname(), pid: String(process.pid) },
    });
  } catch (error) {
    if (options.interrupted.aborted) return exitCodeFor(options.interrupted.reason as NodeJS.Signals);
    if (waitMs > 0 && error instanceof LockdError && error.code === 'LOCKD_SESSION_EXPIRED') return undefined;
    if (error instanceof LockdError && (error.code === 'LOCKD_BUSY' || error.code === 'LOCKD_WAIT_TIMEOUT')) {
      const queue = await describeQueue(client, name);
      printError(`lockd: ${queue === undefined ? error.message : `${JSON.stringify(name)} is ${queue}`}`);
      return options.conflictCode;
    }
    throw failureOf(error);
  }
}

/**
 * Rejects with a {@link CommandFailure} if no node answers at any endpoint. Otherwise never settles, because a node
 * that answers may soon have a leader.
 *
 * For commands that do not want to wait. The SDK itself keeps trying, because a node may be started.
 */
async function rejectIfUnreachable(settings: Settings): Promise<never> {
  await pause(PROBE_DELAY_MS);
  const access = accessOf(settings);
  const answers = await Promise.all(
    (await endpointsOf(settings)).map(async (endpoint) => {
      const answer = await askNode(endpoint, access, ANSWER_TIMEOUT_MS, realClock);
      return answer.isReachable ? undefined : `${withoutSecrets(endpoint)} (${answer.reason})`;
    }),
  );
  if (!answers.includes(undefined))
    throw new CommandFailure(
      `no node responds at ${answers.join(', ')}: start the cluster, or correct --endpoints`,
      EXIT.unavailable,
    );
  return new Promise(() => {});
}
