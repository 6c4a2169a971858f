import type { LockClient, NameInfo } from '@lockd/client';
import { printable } from '@lockd/client/portable';
import { ownerText } from '../../explain/owner-text.ts';
import { pause, realClock } from '../../support/clock.ts';
import { printError } from '../common/output.ts';

/** The "waiting for" message is printed only after this time. */
const SILENCE_MS = 1000;
/** If querying the lock's holders takes longer than this, the message about them is omitted. */
const ANSWER_MS = 1000;

/** After a second, prints the lock's holders to stderr. Call the returned function when the wait is over. */
export function printWhileWaiting(client: LockClient, name: string): () => void {
  let isWaiting = true;
  const print = async (): Promise<void> => {
    const queue = await describeQueue(client, name);
    if (isWaiting && queue !== undefined) printError(`lockd: waiting for ${JSON.stringify(name)}: ${queue}`);
  };
  const cancel = realClock.after(SILENCE_MS, () => void print());
  return () => {
    isWaiting = false;
    cancel();
  };
}

/**
 * Returns a text such as `held by HOST, pid 123 (COMMAND), 2 ahead of you`. Returns undefined if nobody holds the lock,
 * or no node answers in time.
 */
export async function describeQueue(client: LockClient, name: string): Promise<string | undefined> {
  const info = await Promise.race([client.inspect(name).catch(() => undefined), pause(ANSWER_MS)]);
  if (!info || info.holders.length === 0) return undefined;
  const [first, ...others] = info.holders.map(holderName);
  const more = info.holderCount - 1 - others.length;
  const own = info.waiters.find(({ session }) => session === client.session);
  const before = own === undefined ? info.waiterCount : own.position - 1;
  return [
    `held by ${[first, ...others].join(' and by ')}`,
    more > 0 ? ` and ${more} more` : '',
    before > 0 ? `, ${before} ahead of you` : '',
  ].join('');
}

/** Describes a holder by host, process ID and command if it is a `lockd run`, and otherwise by its session. */
function holderName(holder: NameInfo['holders'][number]): string {
  const { host, pid, command } = holder.metadata ?? {};
  const names = [host, pid === undefined ? undefined : `pid ${pid}`]
    .filter((part) => part !== undefined)
    .map((part) => printable(part, 'name'));
  if (names.length === 0) return ownerText(holder);
  return `${names.join(', ')}${command === undefined ? '' : ` (${printable(command, 'name')})`}`;
}
