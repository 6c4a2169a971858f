/** Explains the state of a lock for people. The CLI and the dashboard share this wording, so it must run in a browser too. */
import {
  type BlockedBy,
  type HolderInfo,
  isScheduleRecord,
  metadataWords,
  type NameInfo,
  printable,
  type ReservationInfo,
} from '@lockd/client/protocol';
import { durationText, elapsedText } from './duration-text.ts';
import { ownerText } from './owner-text.ts';
import { shellWord } from './shell-word.ts';

/** Maximum number of locks to follow in a chain of waiting holders. */
const LINKS_MAX = 20;
const KEYS_SHOWN = 5;

export const RECOVERED = 'the recovery of a keyed lock from a lost cluster';

/** Metadata that distinguishes the break of a forced release from an application's `minHold`. */
export const BREAK_MARK = { command: 'lockd release' } as const;

/** Whether the reservation is the break of a forced release. */
export function isBreak({ metadata }: ReservationInfo): boolean {
  return metadata?.['command'] === BREAK_MARK.command;
}

export function reservedText({ restMs, isPermanent }: ReservationInfo): string {
  return isPermanent === true ? 'reserved without expiry' : `reserved for ${durationText(restMs)}`;
}

/** Describes the break of a forced release that keeps the name reserved. Returns undefined if there is none. */
export function describeBreak({ reservations = [] }: NameInfo): string | undefined {
  const found = reservations.find(isBreak);
  if (found === undefined) return undefined;
  const { command: _command, ...statement } = found.metadata ?? {};
  return `the break after a forced release (${metadataWords(statement).join(', ')}), with ${durationText(found.restMs)} left`;
}

/** Joins the first of `total` keys. */
export function keyList(keys: readonly string[], total: number): string {
  return [...keys.map((key) => printable(key, 'name')), ...(total > keys.length ? ['…'] : [])].join(', ');
}

/** Returns the state of the name, then that of the name that its holder waits for, and so on. */
export async function chainFrom(name: string, inspect: (name: string) => Promise<NameInfo>): Promise<NameInfo[]> {
  const names: NameInfo[] = [];
  let next: string | undefined = name;
  while (next !== undefined && names.length < LINKS_MAX && !isCycle(names)) {
    names.push(await inspect(next));
    next = waitOf(names.at(-1))?.name;
  }
  return names;
}

/** Leaves out a wait for the same name by what may be another task: the tasks of one process often queue for one lock. */
function waitsOf({ waitsFor = [] }: HolderInfo, held: string): readonly BlockedBy[] {
  return waitsFor.filter(({ name, isCertain }) => isCertain || name !== held);
}

function waitOf(info: NameInfo | undefined): BlockedBy | undefined {
  return info?.holders.flatMap((holder) => waitsOf(holder, info.name))[0];
}

/** Returns the end of the chain that leads back to itself, or an empty array. */
function cycleIn(names: readonly NameInfo[]): readonly NameInfo[] {
  const next = waitOf(names.at(-1))?.name;
  const start = names.findIndex((info) => info.name === next);
  return start < 0 ? [] : names.slice(start);
}

export function isCycle(names: readonly NameInfo[]): boolean {
  return cycleIn(names).length > 0;
}

/** A cycle may resolve by itself if a wait belongs to another task, or if a name has further holders. */
export function isDeadlock(names: readonly NameInfo[]): boolean {
  return isCycle(names) && cycleIn(names).every((info) => info.holderCount === 1 && waitOf(info)?.isCertain === true);
}

/** Describes who holds each lock of the chain, and what that holder is waiting for. */
export function explain(names: readonly NameInfo[], nowMs: number): string[] {
  const since = (time: number | undefined): string => (time === undefined ? '' : elapsedText(time, nowMs));
  const sentences: string[] = [];
  for (const info of names) {
    sentences.push(stateOf(info, since));
    const [first] = info.waiters;
    if (first !== undefined) {
      const waited = since(first.since);
      const they = info.waiterCount === 1 ? '1 request is waiting' : `${info.waiterCount} requests are waiting`;
      sentences.push(`${they}; the first${waited === '' ? '' : `, for ${waited},`} is ${ownerText(first)}.`);
    }
    for (const holder of info.holders.slice(0, 3)) {
      const [wait] = waitsOf(holder, info.name);
      const who = info.holderCount === 1 ? `The holder of ${printable(info.name, 'name')}` : ownerText(holder);
      const perhaps = wait?.isCertain === true ? '' : ', possibly in an unrelated task';
      if (wait !== undefined) sentences.push(`${who} is itself waiting for ${printable(wait.name, 'name')}${perhaps}.`);
      else if (info.holderCount === 1 && holder.waitsFor !== undefined)
        sentences.push(
          `${who} also has a request in the queue, which is harmless unless the task that holds the lock made it.`,
        );
    }
  }
  if (names[0] !== undefined) sentences.push(...jobsOf(names[0]));
  if (isCycle(names))
    sentences.push(
      `This ${isDeadlock(names) ? 'is' : 'may be'} a deadlock: the sessions are waiting for each other. Acquire these locks in a consistent order, or with acquireAll.`,
    );
  return sentences;
}

function jobsOf({ name, completions = [], completionCount = 0, latch }: NameInfo): string[] {
  const sentences: string[] = [];
  // `explainSchedule` describes the records of a schedule.
  if (completions.length > 0 && !completions.some(isScheduleRecord)) {
    const keys = completions.slice(0, KEYS_SHOWN).map(({ key }) => key);
    sentences.push(
      `Jobs with these keys have completed and will not run again: ${keyList(keys, completionCount)}. To let one run again, use lockd reset --key KEY ${operandOf(name)}.`,
    );
  }
  if (latch !== undefined) {
    const keys = keyList(latch.keys.slice(0, KEYS_SHOWN), latch.counted);
    sentences.push(
      `The latch of this name has a count of ${latch.counted} (${keys}), and resets in ${durationText(latch.restMs)}.`,
    );
  }
  return sentences;
}

function stateOf(info: NameInfo, since: (time: number | undefined) => string): string {
  const name = printable(info.name, 'name');
  const [holder] = info.holders;
  const forced = describeBreak(info);
  if (holder !== undefined) {
    const held = since(holder.since);
    const permits = holder.permits === undefined ? '' : ` with ${holder.permits} permits`;
    const others = info.holderCount > 1 ? `, and by ${info.holderCount - 1} more` : '';
    const limit = info.limit === null ? '' : ` It is a semaphore with ${info.limit} permits.`;
    const revoked = forced === undefined ? '' : ` A permit is in ${forced}.`;
    const gone =
      holder.isDisconnected === true
        ? ' Its client is disconnected. Unless it reconnects, the lock is released when the session expires.'
        : '';
    return `${name} is held${held === '' ? '' : ` for ${held}`}${permits} by ${ownerText(holder)}${others}.${limit}${gone}${leaseOf(holder)}${revoked}${reservationsBeside(info)}`;
  }
  if (forced !== undefined)
    return `Nobody holds ${name}. It is in ${forced}. The lock is not granted during this break, because the former holder may still be working. Wait for it to end.`;
  const { reservations = [] } = info;
  // Other reservations protect against a holder that has not detected its loss, so they matter more than a minHold.
  const reservation = reservations.find(({ why }) => why !== 'minHold') ?? reservations[0];
  if (reservation !== undefined) {
    // Always warn: below level 3, the break of a forced release looks like any other minHold.
    return `Nobody holds ${name}. It stays ${reservedText(reservation)} because of ${causeOf(reservation)}; lockd release --force ${operandOf(info.name)} removes the reservation. Do that only if the former holder has stopped working.`;
  }
  return info.waiterCount > 0 ? `Nobody holds ${name}.` : `${name} is free.`;
}

function causeOf({ why, metadata, isRecovered }: ReservationInfo): string {
  const option = { minHold: 'minHold', delay: 'lockDelay', break: 'a steal from its former holder' }[why];
  const words = metadataWords(metadata);
  const what = isRecovered === true ? RECOVERED : option;
  return words.length === 0 ? what : `${what} (${words.join(', ')})`;
}

/** A semaphore or a shared lock can have both holders and reservations. The break of a forced release has a sentence of its own. */
function reservationsBeside({ reservations = [], reservationCount = reservations.length }: NameInfo): string {
  const first = reservations.find((reservation) => !isBreak(reservation));
  if (first === undefined) return '';
  const count = reservationCount - reservations.filter(isBreak).length;
  const subject =
    count === 1 ? 'a reservation of a former holder. It' : `${count} reservations of former holders. The first`;
  return ` It also has ${subject} stays ${reservedText(first)} because of ${causeOf(first)}.`;
}

/** Returns the name as the last argument of a command line. */
function operandOf(name: string): string {
  return `${name.startsWith('-') ? '-- ' : ''}${shellWord(name)}`;
}

function leaseOf({ isKeyed, restMs }: HolderInfo): string {
  if (isKeyed !== true) return '';
  return restMs === undefined
    ? ' It has no expiry, so only a release ends it.'
    : ` Unless it is extended or released, it expires within ${durationText(restMs)}.`;
}
