/** Finds out what blocks a request, so that its timeout error can name the cause. */
import { ownName, shownHolder } from '../errors/shown.ts';
import { type ErrorDetail, type HolderInfo, type NameInfo, withoutMarks } from '../protocol/index.ts';
import { metadataWords, shortened } from '../support/printable.ts';
import { timeText } from '../time/clock.ts';

type Inspect = (wireName: string) => Promise<unknown>;

/** The holder or reservation that blocks a name. */
type BlockerInfo = Pick<ErrorDetail, 'because' | 'holder' | 'retryAfterMs'> & {
  /** Number of holders besides `holder`. */
  readonly moreCount?: number;
};

export interface Blocker extends BlockerInfo, Pick<ErrorDetail, 'cycle'> {
  /** The state of the name that is blocked. */
  readonly info: NameInfo;
  /** Text that describes what blocks the request. It is appended to an error message. */
  readonly description: string;
}

/** For an `acquireAll`, only this many of its names are inspected to find what blocks it. */
const MAX_NAMES = 10;
/** Maximum number of concurrent lookups, so that an overloaded leader gets no extra work. */
const MAX_ASKED = 100;
/** The search for a deadlock cycle inspects at most this many locks. */
const MAX_CYCLE_READS = 8;
/** The most characters of a holder's metadata that an error message shows. */
const MAX_METADATA_SHOWN = 200;

/** For error messages: why a lock without a holder is still unavailable. */
const RESERVED_BY: Readonly<Partial<Record<NonNullable<ErrorDetail['because']>, string>>> = {
  minHold: '`minHold`',
  delay: '`lockDelay`',
  break: 'a steal from its former holder',
};

/** Looks up what blocks requests. Concurrent lookups of one name share a single read. */
export class Blockers {
  readonly #inspect: Inspect;
  readonly #asked = new Map<string, Promise<NameInfo | undefined>>();

  constructor(inspect: Inspect) {
    this.#inspect = inspect;
  }

  /**
   * Resolves with what blocks a request for these names, or with undefined. `ownSession` is the request's session.
   * Rejects only if a response is malformed.
   */
  async find(wireNames: string | readonly string[], ownSession: number, prefix: string): Promise<Blocker | undefined> {
    let queued: Blocker | undefined;
    for (const wireName of [wireNames].flat().slice(0, MAX_NAMES)) {
      const info = await this.#ask(wireName);
      const found = info && blockerIn(info);
      const description = found && describeBlocker(found, ownSession);
      if (info === undefined || description === undefined) continue;
      const which = typeof wireNames === 'string' ? '' : `${JSON.stringify(ownName(wireName, prefix))} is taken: `;
      const blocker = { ...found, info, description: `${which}${description}${detailOf(info, ownSession, prefix)}` };
      if (blocker.because !== 'waiter') return blocker;
      // This name is blocked only by other waiters, which may even be behind this request. Report it only if none of
      // the other requested names is held or reserved.
      queued ??= blocker;
    }
    return queued;
  }

  /**
   * Adds a possible deadlock cycle to `blocker`, if its holder waits, directly or through others, for a lock of
   * `ownSession`. The cluster breaks such a cycle only if each request reports the locks that its caller holds.
   * Otherwise the holding and the waiting may belong to unrelated tasks.
   */
  async withCycle(blocker: Blocker, ownSession: number, prefix: string): Promise<Blocker> {
    const isOwn = ({ holders }: NameInfo): boolean => holders.some(({ session }) => session === ownSession);
    const first = blocker.info;
    const seen = new Set([first.name]);
    // Skip the deadlock search if this client holds the blocking lock and also waits for more than two locks. Those
    // waits probably belong to unrelated tasks, and would be mistaken for a cycle.
    if (isOwn(first) && awaitedByHolders(first).length > 2) return blocker;
    const paths = [{ last: first, names: [first.name] }];
    for (const { last, names } of paths) {
      for (const name of awaitedByHolders(last)) {
        if (seen.has(name) || seen.size > MAX_CYCLE_READS) continue;
        seen.add(name);
        const info = await this.#ask(name);
        if (info === undefined) continue;
        const cycle = [...names, name];
        if (isOwn(info))
          return { ...blocker, cycle, description: `${blocker.description}. ${cycleText(cycle, prefix)}` };
        paths.push({ last: info, names: cycle });
      }
    }
    return blocker;
  }

  #ask(wireName: string): Promise<NameInfo | undefined> | undefined {
    const asked = this.#asked.get(wireName);
    if (asked !== undefined || this.#asked.size >= MAX_ASKED) return asked;
    const answer = this.#inspect(wireName)
      .then((info) => info as NameInfo)
      .catch(() => undefined)
      .finally(() => this.#asked.delete(wireName));
    this.#asked.set(wireName, answer);
    return answer;
  }
}

/**
 * Returns the distinct locks for which the holders' sessions wait. Standby waits, such as those of election candidates,
 * are left out because they do not delay the holder.
 */
function awaitedByHolders({ holders }: NameInfo): readonly string[] {
  const waits = holders
    .flatMap(({ waitsFor = [] }) => waitsFor)
    .filter(({ isCertain, isStandby, latchCount }) => latchCount === undefined && (isCertain || isStandby !== true));
  return [...new Set(waits.map(({ name }) => name))];
}

function cycleText(cycle: readonly string[], prefix: string): string {
  const [first, ...others] = cycle.map((name) => quoted(name, prefix));
  return `Possible deadlock: the holder of ${first} waits for ${others.join(', whose holder waits for ')}, which this client holds. If the tasks that hold these locks are the ones that wait, acquire the locks in one order, or with acquireAll`;
}

function quoted(wireName: string, prefix: string): string {
  return JSON.stringify(ownName(wireName, wireName.startsWith(prefix) ? prefix : ''));
}

/**
 * Returns further causes of a blocked request, for its error message: a lower semaphore limit that another client set,
 * or what the first waiter in the queue needs.
 */
function detailOf(info: NameInfo, ownSession: number, prefix: string): string {
  const { limit, semaphore, holders, waiters, waiterCount } = info;
  const next = waiters.find(({ isSkipped }) => isSkipped !== true);
  const details: string[] = [];
  if (semaphore !== undefined && limit !== null) {
    const { limitFrom, largestLimit, session, handle, taken } = semaphore;
    const source = holders.find((each) => each.session === session && each.handle === handle);
    if (limitFrom === 'setLimit') details.push(`\`setLimit\` has set the limit to ${limit}`);
    else if (largestLimit > limit && limitFrom !== undefined) {
      const who = source === undefined ? `a ${limitFrom}` : ownerOf(shownHolder(source), ownSession);
      details.push(`${who} imposes a limit of ${limit}`);
    }
    if (next?.permits !== undefined && next.permits > 1 && taken < limit)
      details.push(`the first request in the queue needs ${next.permits} permits`);
  }
  if (holders[0]?.mode === 'shared' && next?.mode === 'exclusive' && waiterCount > 1)
    details.push('the first request in the queue needs the lock exclusively');
  if (holders.length === 0 && next?.nameCount !== undefined) {
    const other = next.blockedOn === undefined ? 'other names' : quoted(next.blockedOn, prefix);
    details.push(
      `the first request in the queue is an acquireAll of ${ownerOf(next, ownSession)} that waits for ${other}`,
    );
  }
  return details.map((detail) => `; ${detail}`).join('');
}

function blockerIn(info: NameInfo): BlockerInfo | undefined {
  const [first] = info.holders;
  if (first !== undefined) {
    // Remove the fields that only `inspect` should report. Errors often reach an application's users, who must not see
    // host names.
    const { waitsFor: _waitsFor, identity: _identity, ...holder } = first;
    return { because: 'holder', holder: shownHolder(holder), moreCount: info.holderCount - 1 };
  }
  const [reservation] = info.reservations ?? [];
  if (reservation !== undefined) return { because: reservation.why, retryAfterMs: reservation.restMs };
  // One of the waiters is the blocked request itself, so others block it only if there are more.
  return info.waiterCount > 1 ? { because: 'waiter' } : undefined;
}

/**
 * Describes what blocks a request, for the end of an error message. `ownSession` is the session of the client that gets
 * the error.
 */
export function describeBlocker(
  { because, holder, retryAfterMs, moreCount = 0 }: BlockerInfo,
  ownSession: number,
): string | undefined {
  const reservedBy = because === undefined ? undefined : RESERVED_BY[because];
  if (reservedBy !== undefined) {
    const time = retryAfterMs === undefined ? '' : ` for another ${retryAfterMs} ms`;
    return `${reservedBy} keeps it reserved${time}`;
  }
  if (holder !== undefined) {
    const time = holder.since === undefined ? undefined : timeText(holder.since);
    const since = time === undefined ? '' : ` since ${time}`;
    const isGone = holder.isDisconnected === true ? ', which is not connected' : '';
    return `held by ${ownerOf(holder, ownSession)}${isGone}${since}${moreCount > 0 ? `, and by ${moreCount} more` : ''}`;
  }
  return because === 'waiter' ? 'other requests are queued for it' : undefined;
}

function ownerOf(
  { session, isKeyed, metadata }: Pick<HolderInfo, 'session' | 'isKeyed' | 'metadata'>,
  ownSession: number,
): string {
  const owner =
    session === ownSession ? 'this client itself' : `${isKeyed === true ? 'keyed lock' : 'session'} ${session}`;
  const text = metadataWords(withoutMarks(metadata)).join(', ');
  if (text === '') return owner;
  return `${owner} (${shortened(text, MAX_METADATA_SHOWN)})`;
}
