/**
 * Explains the state of a lock for people. The CLI and the dashboard share this wording, so it must run in a browser
 * too.
 */

import { lockdCommand, metadataWords, printable } from '@lockd/client/portable';
import { type BlockedBy, type HolderInfo, type NameInfo, type ReservationInfo } from '@lockd/client/protocol';
import { HOLD_METADATA, isScheduleRecord, noteOf } from '@lockd/client/schedule-format';
import { counted } from '../support/counted.ts';
import { durationText, elapsedText } from '../support/duration-text.ts';
import { isUnused, type LimiterState, type LockReader, limiterPartOf, readLimiter } from './limiter-state.ts';
import { explainLimiter } from './limiter-text.ts';
import { type LockRole, roleOf, roleOfOwner, roleText } from './lock-role.ts';
import { ownerText } from './owner-text.ts';
import type { ItemState, SpreadState } from './spread-state.ts';
import { explainItem, explainSpread } from './spread-text.ts';

/** Maximum number of locks to follow in a chain of waiting holders. */
const LINKS_MAX = 20;
const KEYS_SHOWN = 5;
const HOLDERS_SHOWN = 3;

type Waiter = NameInfo['waiters'][number];

export const RECOVERED = 'the recovery of a keyed lock from a lost cluster';

/**
 * The metadata that marks a reservation as the waiting period after `lockd release --force`, and not an application's
 * `minHold`.
 */
export const BREAK_MARK = { command: 'lockd release' } as const;

/** Whether the reservation is the break that follows a forced release. */
export function isBreak({ metadata }: ReservationInfo): boolean {
  return metadata?.['command'] === BREAK_MARK.command;
}

export function reservedText({ restMs, isPermanent }: ReservationInfo): string {
  return isPermanent === true ? 'reserved without expiry' : `reserved for ${durationText(restMs)}`;
}

/** Describes the break after a forced release, in which the lock is not granted. Returns undefined if there is none. */
export function describeBreak({ reservations = [] }: NameInfo): string | undefined {
  const found = reservations.find(isBreak);
  if (found === undefined) return undefined;
  const { command: _command, ...statement } = found.metadata ?? {};
  return `the break after a forced release (${metadataWords(statement).join(', ')}), with ${durationText(found.restMs)} left`;
}

/** Joins the keys with commas, and appends an ellipsis if there are fewer than `total`. */
export function keyList(keys: readonly string[], total: number): string {
  return [...keys.map((key) => printable(key, 'name')), ...(total > keys.length ? ['…'] : [])].join(', ');
}

/**
 * An edge of the wait-for graph. It leads to the lock that a holder certainly waits for, or else to the lock that
 * blocks the next waiter's `acquireAll`.
 */
interface Link {
  readonly name: string;
  readonly holder?: HolderInfo;
  readonly wait?: BlockedBy;
}

export interface Chain {
  /** The state of the inspected lock, then of the lock that blocks it, and so on. */
  readonly names: readonly NameInfo[];
  /**
   * Whether the chain ends in a certain deadlock: a cycle of waits that all existed at the same time, each of which
   * keeps a holder from releasing its lock.
   */
  readonly isDeadlock: boolean;
  /** Set if the inspected lock is a part of a limiter. */
  readonly limiter: LimiterState | undefined;
}

/** What a spread has to do with the inspected lock. */
export interface SpreadRoles {
  readonly spread?: SpreadState | undefined;
  readonly item?: ItemState | undefined;
}

/** Follows the wait-for graph from a lock: to the lock that its holder waits for, and so on. */
export async function chainFrom(name: string, reader: LockReader): Promise<Chain> {
  const names: NameInfo[] = [];
  let next: string | undefined = name;
  while (next !== undefined && names.length < LINKS_MAX && !isCycle(names)) {
    const info: NameInfo = await reader.inspect(next);
    names.push(info);
    next = linkOf(info)?.name;
  }
  const cycle = cycleIn(names);
  let isDeadlock = isCertainCycle(cycle);
  // Locks that were read at different log indexes may show a cycle that never existed. Read them again: if no wait has
  // changed, all of them existed at the same time.
  if (cycle.some(({ index }) => index !== cycle[0]?.index))
    for (const info of cycle) isDeadlock &&= isSameLink(linkOf(info), linkOf(await reader.inspect(info.name)));
  return { names, isDeadlock, limiter: await readLimiter(names[0] as NameInfo, reader) };
}

/**
 * Whether a session's wait for another lock may keep that session from releasing the lock `held`. Unless the wait is
 * certain to do so, two kinds are ignored: a wait without a timeout, usually for a leader election, and a wait for
 * `held` itself, usually by another task of the process.
 */
function mayDelay({ name, isCertain, isStandby, latchCount }: BlockedBy, held: string): boolean {
  return isCertain || latchCount !== undefined || (isStandby !== true && name !== held);
}

function nextWaiter({ waiters }: NameInfo): Waiter | undefined {
  return waiters.find(({ isSkipped }) => isSkipped !== true);
}

function linkOf(info: NameInfo): Link | undefined {
  const links = info.holders.flatMap((holder) =>
    (holder.waitsFor ?? [])
      .filter((wait) => wait.latchCount === undefined && wait.isCertain)
      .map((wait) => ({ name: wait.name, holder, wait })),
  );
  const other = info.holderCount === 0 ? nextWaiter(info)?.blockedOn : undefined;
  return links[0] ?? (other === undefined ? undefined : { name: other });
}

function isSameLink(first: Link | undefined, second: Link | undefined): boolean {
  const textOf = ({ name, holder, wait }: Partial<Link> = {}): string =>
    JSON.stringify([name, holder?.session, holder?.handle, holder?.token, holder?.mode, wait]);
  return textOf(first) === textOf(second);
}

/** Returns the locks at the end of the wait-for chain that form a cycle, or an empty array if there is no cycle. */
function cycleIn(names: readonly NameInfo[]): readonly NameInfo[] {
  const last = names.at(-1);
  const next = last && linkOf(last)?.name;
  const start = names.findIndex((info) => info.name === next);
  return start < 0 ? [] : names.slice(start);
}

export function isCycle(names: readonly NameInfo[]): boolean {
  return cycleIn(names).length > 0;
}

function isCertainCycle(cycle: readonly NameInfo[]): boolean {
  const isStuck = (info: NameInfo, at: number): boolean => {
    const { holder, wait } = linkOf(info) ?? {};
    // A disconnected holder may have crashed, so its wait does not prove a deadlock.
    if (wait === undefined || wait.isStealing === true || holder?.isDisconnected === true) return false;
    return excludes(cycle[(at + 1) % cycle.length] as NameInfo, wait);
  };
  return cycle.length > 0 && cycle.every(isStuck);
}

/**
 * Whether the holder of the lock `info` that is part of the wait cycle blocks the given request by itself, even after
 * all other holders have released the lock.
 */
function excludes(info: NameInfo, { mode, permits = 1 }: BlockedBy): boolean {
  const holder = linkOf(info)?.holder;
  if (holder === undefined) return false;
  if (holder.mode === 'exclusive') return true;
  if (mode !== holder.mode) return true;
  // A wait for permits is certain to be blocked only by a sole holder. If there are other holders or reservations, one
  // of them may impose the current limit, which can rise when it leaves.
  const isAlone = info.holderCount === 1 && info.reservationCount === undefined;
  return mode === 'permit' && isAlone && (holder.permits ?? 1) + permits > (info.limit ?? Number.POSITIVE_INFINITY);
}

/**
 * Like `explain`, with the state of a spread, or the limits of a limiter. Those are all that matters of a limiter's inner
 * locks, and between its calls.
 */
export function explainChain(
  { names, isDeadlock, limiter, spread, item }: Chain & SpreadRoles,
  nowMs: number,
): string[] {
  const first = names[0] as NameInfo;
  if (spread !== undefined)
    return [...explainSpread(spread, nowMs), ...(first.waiterCount > 0 ? explain(names, nowMs, isDeadlock) : [])];
  if (limiter === undefined)
    return item !== undefined && isUnused(first)
      ? explainItem(first.name, item, nowMs)
      : explain(names, nowMs, isDeadlock);
  const hasCalls = limiter.part.role === 'calls' && first.holderCount > 0;
  return [...explainLimiter(first.name, limiter, nowMs), ...(hasCalls ? explain(names, nowMs, isDeadlock) : [])];
}

/**
 * Describes who holds each lock of the chain, and what its holders and its next waiter are waiting for. `isDeadlock`
 * comes from `chainFrom`.
 */
export function explain(names: readonly NameInfo[], nowMs: number, isDeadlock = false): string[] {
  const since = (time: number | undefined): string => (time === undefined ? '' : elapsedText(time, nowMs));
  const sentences = names.flatMap((info) => [
    stateOf(info, since),
    ...limitOf(info),
    // The queue of a limiter has only a few of its waiting calls.
    ...(limiterPartOf(info) === undefined ? queueOf(info, since) : []),
    ...pollsOf(info),
    // Every instance of a limiter has further requests in its queues.
    ...(limiterPartOf(info) === undefined || linkOf(info) !== undefined ? holderWaitsOf(info) : []),
  ]);
  if (names[0] !== undefined) sentences.push(...jobsOf(names[0]), ...latchWaitersOf(names[0], since));
  const advice = 'these locks in a consistent order, or with acquireAll.';
  const [start] = cycleIn(names);
  if (isDeadlock)
    sentences.push(
      `This is a deadlock: the holders are waiting for each other, until lockd refuses one of the waits or it times out. Acquire ${advice}`,
    );
  else if (start !== undefined)
    sentences.push(
      `These waits lead back to ${printable(start.name, 'name')}, but they may end by themselves. If the same requests keep waiting, acquire ${advice}`,
    );
  return sentences;
}

/** Names the source of a semaphore's limit. */
function limitOf(info: NameInfo): string[] {
  const { limit, semaphore, holders, waiters } = info;
  if (semaphore?.limitFrom === undefined || limit === null) return [];
  const { limitFrom, largestLimit, session, handle } = semaphore;
  if (largestLimit <= limit && limiterPartOf(info) !== undefined) return [];
  const owner = [...holders, ...waiters].find((each) => each.session === session && each.handle === handle);
  const source = {
    holder: `the holder ${owner === undefined ? `with session ${session}` : ownerText(owner)}`,
    waiter: `the waiter ${owner === undefined ? `with session ${session}` : ownerText(owner)}`,
    reservation: 'the reservation of a former holder',
    setLimit: 'a call of setLimit',
  }[limitFrom];
  const others =
    largestLimit > limit ? ` Others ask for a limit of up to ${largestLimit}, but the smallest one applies.` : '';
  return [`The limit of ${limit} comes from ${source}.${others}`];
}

function queueOf(info: NameInfo, since: (time: number | undefined) => string): string[] {
  const { waiters, waiterCount } = info;
  const [first] = waiters;
  if (first === undefined) return [];
  const waited = since(first.since);
  const role = roleOf(info)?.type;
  const isOfRole = role !== undefined && waiters.every((each) => roleOfOwner(info.name, each)?.type === role);
  const noun = !isOfRole ? 'request' : role === 'election' ? 'candidate' : 'instance';
  const they = `${counted(waiterCount, `${noun} is`, `${noun}s are`)} waiting`;
  const sentences = [`${they}; the first${waited === '' ? '' : `, for ${waited},`} is ${ownerText(first)}.`];
  const next = nextWaiter(info);
  if (next !== first)
    sentences.push(
      `It is passed over, because its client is disconnected or its session is ending.${next === undefined ? '' : ` The next one is ${ownerText(next)}.`}`,
    );
  const need = next && !isOfRole ? needOf(next, info) : undefined;
  if (next !== undefined && need !== undefined)
    sentences.push(`That request ${need}.${next.position < waiterCount ? ' Later requests wait behind it.' : ''}`);
  return sentences;
}

function pollsOf({ name, pollCount }: NameInfo): string[] {
  if (pollCount === undefined) return [];
  const times = pollCount === 1 ? 'once' : `about ${pollCount} times`;
  return [
    `Callers of the Redis adapter were polling ${printable(name, 'name')} in the last minute, and found it taken ${times}.`,
  ];
}

/** Describes why the next waiter is not granted a lock that looks available. */
function needOf(
  { mode, nameCount, blockedOn, permits = 1, limit: ownLimit, isStandby }: Waiter,
  info: NameInfo,
): string | undefined {
  const {
    limit,
    semaphore,
    holders: [holder],
  } = info;
  if (nameCount !== undefined) {
    const request = `is an acquireAll of ${nameCount} names`;
    if (blockedOn !== undefined) return `${request}, and is waiting for ${printable(blockedOn, 'name')}`;
    const isTaken = holder !== undefined || info.reservationCount !== undefined;
    return isTaken ? request : `${request}, and is waiting for another of them, which your credential may not see`;
  }
  if (mode === 'permit' && semaphore !== undefined && limit !== null && semaphore.taken < limit) {
    const { taken } = semaphore;
    if (ownLimit !== undefined && ownLimit < limit) return `has a limit of ${ownLimit}, with ${taken} taken`;
    if (permits > 1) return `needs ${permits} permits, with ${limit - taken} free`;
  }
  if (holder !== undefined && holder.mode !== 'exclusive' && mode !== holder.mode)
    return `needs ${mode === 'permit' ? 'a permit' : `the lock in ${mode} mode`}, so all holders must release first`;
  return isStandby === true ? 'waits without a timeout' : undefined;
}

function holderWaitsOf(info: NameInfo): string[] {
  const followed = linkOf(info);
  const shown = new Set([...info.holders.slice(0, HOLDERS_SHOWN), ...(followed?.holder ? [followed.holder] : [])]);
  const sentences = [...shown].flatMap((holder) => {
    const { waitsFor = [] } = holder;
    const who = info.holderCount === 1 ? `The holder of ${printable(info.name, 'name')}` : ownerText(holder);
    const wait = holder === followed?.holder ? followed.wait : waitsFor.find((each) => mayDelay(each, info.name));
    if (wait !== undefined) {
      const name = printable(wait.name, 'name');
      const what = wait.latchCount === undefined ? name : `the latch ${name} to count ${wait.latchCount}`;
      return [`${who} is itself waiting for ${what}${wait.isCertain ? '' : ', possibly in an unrelated task'}.`];
    }
    // The remaining waits are usually harmless, and one of several holders seldom blocks the lock alone.
    if (info.holderCount > 1) return [];
    const standby = waitsFor.find(({ name }) => name !== info.name);
    if (standby !== undefined)
      return [
        `${who} also waits for ${printable(standby.name, 'name')} without a timeout, possibly in an unrelated task.`,
      ];
    return waitsFor.length > 0
      ? [`${who} also has a request in the queue, which is harmless unless the task that holds the lock made it.`]
      : [];
  });
  // One session may hold several permits.
  return [...new Set(sentences)];
}

function latchWaitersOf(
  { latch, latchWaiters: [first] = [], latchWaiterCount }: NameInfo,
  since: (time: number | undefined) => string,
): string[] {
  if (first === undefined) return [];
  const they = latchWaiterCount === 1 ? '1 request is' : `${latchWaiterCount} requests are`;
  const waited = since(first.since);
  return [
    `${they} waiting for the latch of this name: ${ownerText(first)} ${waited === '' ? 'waits' : `has waited for ${waited}`} for a count of ${first.count}, and the count is ${latch?.counted ?? 0}.`,
  ];
}

export function hasScheduleRecords({ completions = [] }: Pick<NameInfo, 'completions'>): boolean {
  return completions.some((record) => isScheduleRecord(record) || noteOf(record.key));
}

function jobsOf({ name, completions = [], completionCount = 0, latch }: NameInfo): string[] {
  const sentences: string[] = [];
  const [latest] = completions;
  // Skip the completion records of a schedule, because `explainSchedule` describes them.
  if (latest !== undefined && !hasScheduleRecords({ completions })) {
    const keys = completions.slice(0, KEYS_SHOWN).map(({ key }) => key);
    sentences.push(
      `Jobs with these keys have completed and will not run again: ${keyList(keys, completionCount)}. ${lockdCommand('reset', name, '--key', latest.key)} lets ${completionCount > 1 ? 'the latest' : 'it'} run again.`,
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
    const isSemaphore = info.limit !== null && limiterPartOf(info) === undefined;
    const limit = isSemaphore ? ` It is a semaphore with ${counted(info.limit, 'permit')}.` : '';
    const revoked = forced === undefined ? '' : ` A permit is in ${forced}.`;
    const gone =
      holder.isDisconnected === true
        ? ' Its client is disconnected, or has not reached the present leader. Unless it returns, the lock is released when the session expires.'
        : '';
    return `${name} is ${heldAs(roleOfOwner(info.name, holder))}${held === '' ? '' : ` for ${held}`}${permits} by ${ownerText(holder)}${others}.${limit}${gone}${leaseOf(holder)}${revoked}${reservationsBeside(info)}`;
  }
  if (forced !== undefined)
    return `Nobody holds ${name}. It is in ${forced}. The lock is not granted during this break, because the former holder may still be working. Wait for it to end.`;
  const { reservations = [] } = info;
  // If there are several reservations, prefer one that is not a `minHold`. The other kinds matter more, because they
  // protect against a former holder that does not know yet that it has lost the lock.
  const reservation = reservations.find(({ why }) => why !== 'minHold') ?? reservations[0];
  const { [HOLD_METADATA.purpose]: purpose, ...statement } = reservation?.metadata ?? {};
  if (purpose === 'pause')
    return `Nobody holds ${name}. A pause keeps it reserved (${metadataWords(statement).join(', ')}); ${lockdCommand('schedules resume', info.name)} ends the pause.`;
  if (reservation !== undefined) {
    // Warn for every kind of reservation, because below cluster level 3, the waiting period after a forced release
    // cannot be told from an ordinary `minHold`.
    return `Nobody holds ${name}. It stays ${reservedText(reservation)} because of ${causeOf(reservation)}; ${lockdCommand('release', info.name, '--force')} removes the reservation. Do that only if the former holder has stopped working.`;
  }
  return info.waiterCount > 0 || info.latchWaiterCount !== undefined ? `Nobody holds ${name}.` : `${name} is free.`;
}

function heldAs(role: LockRole | undefined): string {
  if (role === undefined) return 'held';
  return { election: 'an election, led', spread: 'a spread, held', item: `an ${roleText(role)}, owned` }[role.type];
}

function causeOf({ why, metadata, isRecovered }: ReservationInfo): string {
  const option = { minHold: 'minHold', delay: 'lockDelay', break: 'a steal from its former holder' }[why];
  const words = metadataWords(metadata);
  const what = isRecovered === true ? RECOVERED : option;
  return words.length === 0 ? what : `${what} (${words.join(', ')})`;
}

/**
 * Describes the reservations of a semaphore or shared lock that also has holders. Those from a forced release are left
 * to `describeBreak`.
 */
function reservationsBeside({ reservations = [], reservationCount = reservations.length }: NameInfo): string {
  const first = reservations.find((reservation) => !isBreak(reservation));
  if (first === undefined) return '';
  const count = reservationCount - reservations.filter(isBreak).length;
  const subject =
    count === 1 ? 'a reservation of a former holder. It' : `${count} reservations of former holders. The first`;
  return ` It also has ${subject} stays ${reservedText(first)} because of ${causeOf(first)}.`;
}

function leaseOf({ isKeyed, restMs }: HolderInfo): string {
  if (isKeyed !== true) return '';
  return restMs === undefined
    ? ' It has no expiry, so only a release ends it.'
    : ` Unless it is extended or released, it expires within ${durationText(restMs)}.`;
}
