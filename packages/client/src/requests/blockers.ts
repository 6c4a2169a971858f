/** Finds out what blocks a request, so that its timeout error can name the cause. */
import { ownName, shownHolder } from '../errors/shown.ts';
import { type ErrorDetail, type HolderInfo, metadataWords, type NameInfo, shortened } from '../protocol/index.ts';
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
  /** The end of an error message. */
  readonly description: string;
}

/** An `acquireAll` asks about its first names only. */
const MAX_NAMES = 10;
/** Maximum number of concurrent lookups, so that an overloaded leader gets no extra work. */
const MAX_ASKED = 100;
/** The search for a cycle reads at most this many names. */
const MAX_CYCLE_READS = 8;
/** An error shows at most so much of a holder's metadata. */
const MAX_METADATA_SHOWN = 200;

/** The causes of a reservation, for error messages. */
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
    for (const wireName of [wireNames].flat().slice(0, MAX_NAMES)) {
      const info = await this.#ask(wireName);
      const found = info && blockerIn(info);
      const description = found && describeBlocker(found, ownSession);
      if (info === undefined || description === undefined) continue;
      const which = typeof wireNames === 'string' ? '' : `${JSON.stringify(ownName(wireName, prefix))} is taken: `;
      return { ...found, info, description: `${which}${description}` };
    }
    return undefined;
  }

  /**
   * Adds the cycle to `blocker` if its holder waits, directly or through others, for a lock of `ownSession`. The cluster
   * cannot break such a cycle unless the requests declare what their callers hold: they may belong to unrelated tasks.
   */
  async withCycle(blocker: Blocker, ownSession: number, prefix: string): Promise<Blocker> {
    const isOwn = ({ holders }: NameInfo): boolean => holders.some(({ session }) => session === ownSession);
    const first = blocker.info;
    const seen = new Set([first.name]);
    // A client that contends with itself for many names would find a cycle everywhere.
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

/** Returns the distinct names for which the holders' sessions wait. */
function awaitedByHolders({ holders }: NameInfo): readonly string[] {
  return [...new Set(holders.flatMap(({ waitsFor = [] }) => waitsFor.map(({ name }) => name)))];
}

function cycleText(cycle: readonly string[], prefix: string): string {
  const [first, ...others] = cycle.map((name) => JSON.stringify(ownName(name, name.startsWith(prefix) ? prefix : '')));
  return `Possible deadlock: the holder of ${first} waits for ${others.join(', whose holder waits for ')}, which this client holds. Acquire these locks in one order, or with acquireAll`;
}

function blockerIn(info: NameInfo): BlockerInfo | undefined {
  const [first] = info.holders;
  if (first !== undefined) {
    // Only `inspect` reports these. Errors often reach an application's users, who must not see host names.
    const { waitsFor: _waitsFor, identity: _identity, ...holder } = first;
    return { because: 'holder', holder: shownHolder(holder), moreCount: info.holderCount - 1 };
  }
  const [reservation] = info.reservations ?? [];
  if (reservation !== undefined) return { because: reservation.why, retryAfterMs: reservation.restMs };
  // One of them is the request itself.
  return info.waiterCount > 1 ? { because: 'waiter' } : undefined;
}

/** Returns the end of an error message. `ownSession` is the session of the client that gets the error. */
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

function ownerOf({ session, isKeyed, metadata }: HolderInfo, ownSession: number): string {
  const owner =
    session === ownSession ? 'this client itself' : `${isKeyed === true ? 'keyed lock' : 'session'} ${session}`;
  const text = metadataWords(metadata).join(', ');
  if (text === '') return owner;
  return `${owner} (${shortened(text, MAX_METADATA_SHOWN)})`;
}
