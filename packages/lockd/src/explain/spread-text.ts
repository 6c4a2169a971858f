/** Explains who owns the items of a spread. The CLI and the dashboard share this wording. */

import { printable } from '@lockd/client/portable';
import { counted } from '../support/counted.ts';
import { ownerText } from './owner-text.ts';
import type { SpreadMember, SpreadState } from './spread-state.ts';

const AFTER_ERROR =
  'waits for its next attempt after an error, which the instances have reported to onError, or as a warning';

export function explainSpread({ name, members, listed, heldByOthers }: SpreadState): string[] {
  const spread = printable(name, 'name');
  if (members.length === 0) return [`${spread} is a spread, whose instances take no items until they get this lock.`];
  const held = members.reduce((sum, { owned }) => sum + owned, heldByOthers);
  const unowned = (listed ?? 0) - held;
  const sizes = members.map(({ owned }) => owned);
  const sentences = [
    `${spread} is a spread of ${counted(listed ?? held, 'item')} over ${counted(members.length, 'instance')}.`,
  ];
  if (unowned > 0)
    sentences.push(
      `${counted(unowned, 'item has', 'items have')} no owner. Such an item is starting, or ${AFTER_ERROR}.`,
    );
  if (unowned < 0)
    sentences.push(
      `${counted(-unowned, 'more item runs', 'more items run')} than that list has. Their functions are stopping or ignore their signal, or the instances have different lists.`,
    );
  if (heldByOthers > 0)
    sentences.push(
      `${counted(heldByOthers, 'item is', 'items are')} held by a client that is no member, such as an instance that is closing.`,
    );
  if (Math.max(...sizes) - Math.min(...sizes) > 1)
    sentences.push(
      'The shares are uneven. Running items move once the instances have stayed the same for 30 s, and more slowly to an instance on which items fail.',
    );
  return sentences;
}

export function memberText(member: SpreadMember): string {
  const awaited = member.awaited > 0 ? `, and waits for ${member.awaited} more` : '';
  const gone =
    member.isDisconnected === true
      ? ' Its client is disconnected. Unless it returns, its items move when its session expires.'
      : '';
  return `${ownerText(member)} owns ${counted(member.owned, 'item')}${awaited}.${gone}`;
}

/** lockd does not store the list, so it cannot tell whether the item is in it. */
export function unownedItemText(name: string, spread: string): string {
  return `${printable(name, 'name')} has no owner in the spread ${printable(spread, 'name')}. Either the list lacks this item, or it ${AFTER_ERROR}.`;
}
