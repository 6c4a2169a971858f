/** Finds out what blocks a request, so that its timeout error can name the cause. */
import { ownName, shownHolder } from '../errors/shown.ts';
import {
  type ClientMessage,
  type ErrorDetail,
  type HolderInfo,
  metadataWords,
  type NameInfo,
  shortened,
} from '../protocol/index.ts';
import { timeText } from '../time/clock.ts';

type Query = (build: (id: number) => ClientMessage) => Promise<unknown>;

/** The holder or reservation that blocks a name. */
type BlockerInfo = Pick<ErrorDetail, 'because' | 'holder' | 'retryAfterMs'> & {
  /** Number of holders besides `holder`. */
  readonly moreCount?: number;
};

export interface Blocker extends BlockerInfo {
  /** The end of an error message. */
  readonly description: string;
}

/** An `acquireAll` asks about its first names only. */
const MAX_NAMES = 10;
/** Maximum number of concurrent lookups, so that an overloaded leader gets no extra work. */
const MAX_ASKED = 100;
/** An error shows at most so much of a holder's metadata. */
const MAX_METADATA_SHOWN = 200;

/** The causes of a reservation, for error messages. */
const RESERVED_BY: Readonly<Partial<Record<NonNullable<ErrorDetail['because']>, string>>> = {
  minHold: '`minHold`',
  delay: '`lockDelay`',
  break: 'the theft of another name of the same lock',
};

/** Looks up what blocks requests. Concurrent lookups of one name share a single read. */
export class Blockers {
  readonly #query: Query;
  readonly #asked = new Map<string, Promise<BlockerInfo | undefined>>();

  constructor(query: Query) {
    this.#query = query;
  }

  /**
   * Resolves with what blocks a request for these names, or with undefined. `ownSession` is the request's session.
   * Never rejects.
   */
  async find(wireNames: string | readonly string[], ownSession: number, prefix: string): Promise<Blocker | undefined> {
    for (const wireName of [wireNames].flat().slice(0, MAX_NAMES)) {
      const found = await this.#ask(wireName);
      const description = found && describeBlocker(found, ownSession);
      if (description === undefined) continue;
      const which = typeof wireNames === 'string' ? '' : `${JSON.stringify(ownName(wireName, prefix))} is taken: `;
      return { ...found, description: `${which}${description}` };
    }
    return undefined;
  }

  #ask(wireName: string): Promise<BlockerInfo | undefined> | undefined {
    const asked = this.#asked.get(wireName);
    if (asked !== undefined || this.#asked.size >= MAX_ASKED) return asked;
    const answer = this.#query((id) => ['inspect', id, wireName])
      .then((info) => blockerIn(info as NameInfo))
      .catch(() => undefined)
      .finally(() => this.#asked.delete(wireName));
    this.#asked.set(wireName, answer);
    return answer;
  }
}

function blockerIn(info: NameInfo): BlockerInfo | undefined {
  const [first] = info.holders;
  if (first !== undefined) {
    // `waitsFor` is only reported by `inspect`.
    const { waitsFor: _, ...holder } = first;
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

function ownerOf({ session, metadata }: HolderInfo, ownSession: number): string {
  const owner = session === ownSession ? 'this client itself' : `session ${session}`;
  const text = metadataWords(metadata).join(', ');
  if (text === '') return owner;
  return `${owner} (${shortened(text, MAX_METADATA_SHOWN)})`;
}
