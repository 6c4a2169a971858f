import type { HolderInfo, NameInfo } from '@lockd/client';
import { LIMITS, metadataWords, printable, withGrace } from '@lockd/client/protocol';
import { durationText } from '../../support/duration-text.ts';
import { statementOf } from '../client/admin-client.ts';
import { withClient } from '../client/connection.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';
import { noteCopiedName } from './copied-name.ts';
import { ownerText } from './inspect.ts';

/** An unreachable holder with the default session TTL detects the loss within this time. */
const DEFAULT_BREAK_MS = 15_000;

/** Metadata that distinguishes the break of a forced release from an application's `minHold`. */
const BREAK_MARK = { command: 'lockd release' } as const;

/** Describes the break of a forced release that keeps the name reserved. Returns undefined if there is none. */
export function describeBreak({ reservations = [] }: NameInfo): string | undefined {
  const found = reservations.find(({ metadata }) => metadata?.['command'] === BREAK_MARK.command);
  if (found === undefined) return undefined;
  const { command: _command, ...statement } = found.metadata ?? {};
  return `the break after a forced release (${metadataWords(statement).join(', ')}), with ${durationText(found.restMs)} left`;
}

/**
 * `lockd release NAME --force`: takes a lock from its holder. The name stays reserved for the break period. If nobody holds
 * the name, ends what keeps it reserved.
 */
export async function release(name: string, settings: Settings): Promise<number> {
  if (!settings.flag('force'))
    throw usage(`--force is required to take a lock from its holder (lockd inspect NAME shows the holder)`);
  const breakMs = settings.duration('break') ?? DEFAULT_BREAK_MS;
  // An unreachable holder measures its session by its own clock, which may run slower than the leader's.
  const minHold = Math.max(breakMs, Math.min(withGrace(breakMs), LIMITS.maxDurationMs));
  const conclude = (words: string, from: readonly HolderInfo[] = [], freeInMs = 0): number => {
    const taken = from.map(({ session, token }) => ({ session, token }));
    if (settings.isJson) printJson({ ok: true, name, from: taken, freeInMs });
    else print(words);
    return EXIT.ok;
  };
  return await withClient(settings, async (client) => {
    const info = await client.inspect(name);
    const { kind, holders, reservationCount = 0 } = info;
    await noteCopiedName(client, info);
    if (holders.length === 0 && reservationCount > 0) {
      await client.unreserve(name);
      const ended = describeBreak(info);
      const warning = ended === undefined ? '' : `. This ended ${ended}: the former holder may still be working`;
      return conclude(`${printable(name, 'name')} was reserved, and is free now${warning}`);
    }
    if (kind === 'semaphore')
      throw new CommandFailure(
        `${printable(name, 'name')} is a semaphore: its permits cannot be released by force, and become free when their sessions close or expire`,
        EXIT.failed,
      );
    if (holders.length === 0) return conclude(`nobody holds ${printable(name, 'name')}`);
    const lock = await client.acquire(name, {
      steal: true,
      minHold,
      metadata: { ...statementOf(settings), ...BREAK_MARK },
    });
    await lock.release();
    const from = holders.map((holder) => `${ownerText(holder)} (fencing token ${holder.token})`).join(', ');
    if (holders.some(({ isKeyed }) => isKeyed === true))
      printError(
        'lockd: the holder of a keyed lock is not notified, and may work until its next extend fails or its lease ends',
      );
    return conclude(`taken from ${from}; ${printable(name, 'name')} is free in ${minHold / 1000} s`, holders, minHold);
  });
}
