/** Explains who owns the items of a spread. The CLI and the dashboard share this wording. */

import { lockdCommand, printable } from '@lockd/client/portable';
import { itemNameOf, type StalledSpread } from '@lockd/client/protocol';
import { counted } from '../support/counted.ts';
import { elapsedText, preciseDurationText } from '../support/duration-text.ts';
import { endingText } from './hold-text.ts';
import { ownerText } from './owner-text.ts';
import { type ItemState, ownedBy, type SpreadMember, type SpreadState, type UnownedPage } from './spread-state.ts';

const AFTER_ERROR =
  'waits for its next attempt after an error, which the instances have reported to onError, or as a warning';

export function explainSpread(state: SpreadState, nowMs: number): string[] {
  const { name, members, listed, isCounted, heldByOthers, unowned, leftAt } = state;
  const spread = printable(name, 'name');
  const items = counted(listed ?? ownedBy(members) + heldByOthers, 'item');
  const ownerless = `${counted(unowned, 'item has', 'items have')} no owner.`;
  if (leftAt !== undefined)
    return [
      `${spread} is a spread of ${items}, whose last instance left ${elapsedText(leftAt, nowMs)} ago.`,
      ...(unowned > 0 ? [`${ownerless} Check that an instance is running, and still calls spread().`] : []),
    ];
  if (members.length === 0) return [`${spread} is a spread, whose instances take no items until they get this lock.`];
  const sentences = [`${spread} is a spread of ${items} over ${counted(members.length, 'instance')}.`];
  if (!isCounted)
    return [
      ...sentences,
      `The node runs an earlier release, and does not count the shares. ${lockdCommand('ls', itemNameOf(name, ''))} lists the owners.`,
    ];
  const disconnected = ownedBy(members.filter(({ isDisconnected }) => isDisconnected === true));
  const sizes = members.map(({ owned = 0 }) => owned);
  if (disconnected > 0)
    sentences.push(
      `${counted(disconnected, 'item belongs', 'items belong')} to a disconnected instance, which may have crashed. Unless it returns, its items move when its session expires.`,
    );
  const cause = members.every(({ isDisconnected }) => isDisconnected === true)
    ? 'No connected instance can take the items.'
    : `Such an item is starting, or ${AFTER_ERROR}.`;
  if (unowned > 0) sentences.push(`${ownerless} ${cause}`);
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
  const { owned, awaited = 0, isDisconnected } = member;
  const share = owned === undefined ? 'is a member' : `owns ${counted(owned, 'item')}`;
  const more = awaited > 0 ? `, and waits for ${awaited} more` : '';
  return `${ownerText(member)} ${isDisconnected === true ? 'is disconnected, and ' : ''}${share}${more}.`;
}

/** Returns a sentence if the history knows more or fewer items without an owner than the spread has. */
export function unownedNotes({ name, unowned, isCounted }: SpreadState, { count }: UnownedPage): string[] {
  const prefix = itemNameOf(name, '');
  if (unowned <= 0 || count === unowned) return [];
  if (count > unowned)
    return ['Items have recently left the list. lockd does not store it, so they can be among these.'];
  if (!isCounted)
    return [
      `The node runs an earlier release, and does not find their names. ${lockdCommand('history --prefix', prefix)} lists the latest holds.`,
    ];
  return [
    `The history lacks the ${unowned - count === 1 ? 'name' : 'names'} of ${counted(unowned - count, 'item')} without an owner. Only the application has the list, in the option items. Compare it with the items that ${lockdCommand('ls', prefix)} shows.`,
  ];
}

/** For an item that has no holder and no waiter. */
export function explainItem(name: string, { spread, hasMembers, latest }: ItemState, nowMs: number): string[] {
  const [item, of] = [printable(name, 'name'), `the spread ${printable(spread, 'name')}`];
  if (latest === undefined)
    return [
      `${item} is free, and no hold of it is recorded. The list of ${of} lacks this item, or the history lacks its attempts, as after a gap or on a node of an earlier release.`,
    ];
  const heldFor = preciseDurationText(Math.max(0, latest.until - latest.since));
  return [
    `${item} is an item of ${of}, and has no owner.`,
    `${ownerText(latest)} owned it last, for ${heldFor}, until ${elapsedText(latest.until, nowMs)} ago (${endingText(latest)}).`,
    hasMembers ? `It has been removed from the list since, or it ${AFTER_ERROR}.` : 'The spread has no instance.',
  ];
}

/** Continues a sentence whose subject is the spread. */
export function stallText({ listed, unowned, disconnected, leftAt }: StalledSpread, nowMs: number): string {
  const parts = [
    ...(unowned > 0 ? [`${unowned} without an owner`] : []),
    ...(disconnected > 0 ? [`${disconnected} on a disconnected instance`] : []),
  ];
  const left = leftAt === undefined ? '' : ` Its last instance left ${elapsedText(leftAt, nowMs)} ago.`;
  return `has ${counted(listed, 'item')}: ${parts.join(', and ')}.${left}`;
}
