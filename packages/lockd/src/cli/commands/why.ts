import type { HolderInfo, LockClient, NameInfo } from '@lockd/client';
import { metadataWords, printable } from '@lockd/client/protocol';
import { realClock } from '../../support/clock.ts';
import { durationText } from '../../support/duration-text.ts';
import { shellWord } from '../../support/shell-word.ts';
import { withClient } from '../client/connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import { print, printJson } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { noteCopiedName } from './copied-name.ts';
import { describeBreak } from './release.ts';

/** Number of names after which a chain of holders that wait for one another is not followed any further. */
const LINKS_MAX = 20;

/** `lockd why NAME`: says in sentences why a name cannot be acquired now. */
export async function why(name: string, settings: Settings): Promise<number> {
  const names = await withClient(settings, (client) => follow(client, name));
  const sentences = explain(names, realClock.wallMs());
  if (settings.isJson) printJson({ name, sentences, isCycle: isCycle(names), names });
  else print(...sentences);
  return EXIT.ok;
}

/** Returns the name, then the name that its holder waits for, and so on. */
async function follow(client: LockClient, name: string): Promise<NameInfo[]> {
  const names: NameInfo[] = [];
  for (
    let next: string | undefined = name;
    next !== undefined && names.length < LINKS_MAX;
    next = waitOf(names.at(-1))
  ) {
    if (names.some((info) => info.name === next)) break;
    names.push(await client.inspect(next));
  }
  if (names[0] !== undefined) await noteCopiedName(client, names[0]);
  return names;
}

function waitOf(info: NameInfo | undefined): string | undefined {
  return info?.holders.flatMap((holder) => holder.waitsFor ?? [])[0]?.name;
}

function isCycle(names: readonly NameInfo[]): boolean {
  const next = waitOf(names.at(-1));
  return names.some((info) => info.name === next);
}

/** Says who holds each name of the chain and what that holder waits for, in sentences. */
export function explain(names: readonly NameInfo[], nowMs: number): string[] {
  const since = (time: number | undefined): string =>
    time === undefined ? '' : durationText(Math.max(0, nowMs - time));
  const sentences: string[] = [];
  for (const info of names) {
    sentences.push(stateOf(info, since));
    const [first] = info.waiters;
    if (first !== undefined) {
      const waited = since(first.since);
      const they = info.waiterCount === 1 ? '1 request waits' : `${info.waiterCount} requests wait`;
      sentences.push(`${they}; first comes ${ownerOf(first)}${waited === '' ? '' : `, for ${waited} now`}.`);
    }
    for (const holder of info.holders.slice(0, 3)) {
      const [wait] = holder.waitsFor ?? [];
      if (wait === undefined) continue;
      const perhaps = wait.isCertain ? '' : ', perhaps for other work';
      sentences.push(`Session ${holder.session} waits for ${printable(wait.name, 'name')} itself${perhaps}.`);
    }
  }
  if (isCycle(names))
    sentences.push(
      'They wait for each other: unless one of them gives up, none goes on. Take such locks in one order, or with acquireAll.',
    );
  return sentences;
}

function stateOf(info: NameInfo, since: (time: number | undefined) => string): string {
  const name = printable(info.name, 'name');
  const [holder] = info.holders;
  if (holder !== undefined) {
    const held = since(holder.since);
    const permits = holder.permits === undefined ? '' : ` with ${holder.permits} permits`;
    const others = info.holderCount > 1 ? `, and by ${info.holderCount - 1} more` : '';
    const limit = info.limit === null ? '' : ` It is a semaphore, and ${info.limit} can hold it.`;
    const gone =
      holder.isDisconnected === true
        ? ' Its client is not connected: if that stays so, the lock is free when the session ends.'
        : '';
    return `${name} is held by ${ownerOf(holder)}${permits}${held === '' ? '' : ` for ${held}`}${others}.${limit}${gone}`;
  }
  const forced = describeBreak(info);
  if (forced !== undefined)
    return `Nobody holds ${name}. It is in ${forced}. Wait for it to end: the former holder may still be working.`;
  const { reservations = [] } = info;
  // These protect against a holder that does not know yet of its loss, so they matter more than a minHold.
  const reservation = reservations.find(({ why }) => why !== 'minHold') ?? reservations[0];
  if (reservation !== undefined) {
    const option = { minHold: 'minHold', delay: 'lockDelay', break: 'the theft of another name' }[reservation.why];
    const words = metadataWords(reservation.metadata);
    const cause = words.length === 0 ? option : `${option} (${words.join(', ')})`;
    const operand = `${info.name.startsWith('-') ? '-- ' : ''}${shellWord(info.name)}`;
    // Always caution: below level 3, the break of a forced release looks like any other minHold.
    return `Nobody holds ${name}. It stays reserved for ${durationText(reservation.restMs)} because of ${cause}; lockd release --force ${operand} ends that. Do that only if the former holder has stopped working.`;
  }
  return info.waiterCount > 0 ? `Nobody holds ${name}.` : `${name} is free.`;
}

function ownerOf({ session, metadata }: Pick<HolderInfo, 'session' | 'metadata'>): string {
  const words = metadataWords(metadata);
  return words.length === 0 ? `session ${session}` : `session ${session} (${words.join(', ')})`;
}
