/**
 * A latch that nobody waits for serves as a small append-only log, whose entries are its keys. It is the only record
 * that needs no lock to be written. An equal entry is stored once. Both functions reject with LOCKD_INVALID if the name
 * is too long.
 */
import type { CallBounds } from '../calls/call.ts';
import { LIMITS } from '../protocol/index.ts';
import type { ClientParts } from './acquiring.ts';
import { checkName } from './options/checks.ts';

type Parts = Pick<ClientParts, 'core' | 'names'>;

export interface LatchLog {
  /** The latest `LIMITS.maxKeysPerRead` entries, newest first. */
  readonly keys: readonly string[];
  /** For how long the log lasts. */
  readonly restMs: number;
}

export const EMPTY_LOG: LatchLog = { keys: [], restMs: 0 };

/** Sends the request at once. The log then lasts for `keepMs`, or for as long as any record can. */
export async function appendToLog(
  { core, names }: Parts,
  name: string,
  key: string,
  keepMs: number,
  bounds?: CallBounds,
): Promise<void> {
  await core.calls.call('count-down', [names.wire(name), checkName(key), Math.min(keepMs, LIMITS.maxKeepMs)], bounds);
}

export async function readLog({ core, names }: Parts, name: string, bounds?: CallBounds): Promise<LatchLog> {
  const state = await core.calls.call('inspect', [names.wire(name)], bounds);
  return (state ? names.info(state).latch : undefined) ?? EMPTY_LOG;
}
