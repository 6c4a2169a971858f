/**
 * The format of a node's lock history, and the search in it. A line is either a hold (the period in which one client
 * held a lock) or a span (a period in which the node recorded every notable hold). A span is written after its holds.
 * Any time that no span covers is a gap, so crashes, failed writes and deleted files need no record of their own. Only
 * the removal of one share's holds is recorded, in a third kind of line.
 */

import { printableJson } from '@lockd/client/portable';
import {
  type HoldInfo,
  isLossCause,
  itemOfMark,
  type PastHold,
  type Period,
  ROLE_METADATA,
} from '@lockd/client/protocol';
import { LossQuota } from '../explain/loss-quota.ts';
import { covers } from '../security/credential.ts';
import { commonPrefix, type Exceptions, NameCover } from './name-cover.ts';
import { UnownedItems } from './unowned-items.ts';

/** Where a node keeps the lines of its history. Old lines are dropped to make room. */
export interface HistoryStore {
  /**
   * Appends whole lines. Call it only when the previous call has settled. If it rejects, some may have been written.
   */
  append(lines: string): Promise<void>;
  /**
   * Yields the stored lines in chunks, the newest chunk first. `isCut` means that the lines before the chunk are gone.
   */
  chunks(): AsyncIterable<{ readonly bytes: Buffer; readonly isCut: boolean }>;
  /** Resolves when the node has had a chance to take a turn. A simulated store needs none. */
  pause?(): Promise<void>;
}

/** A period for which the node's history is complete, except for the lock names in `Exceptions`. */
export interface Span extends Period, Exceptions {
  /** Set if only key expiries are missing. */
  readonly hasAllLosses?: true;
}

/** Notes that records were removed: those of the listed lock names that ended up to `until` may be missing. */
interface Removal extends Exceptions {
  /** The share whose records were removed, or `EARLIER_FILES` or `RATE_LIMIT`. */
  readonly of: string;
  readonly until: number;
}

/** Values of `Removal.of` for other causes. No credential can have such a name, because of the parentheses. */
const [EARLIER_FILES, RATE_LIMIT] = ['(earlier files)', '(rate limit)'];
const KEY_EXPIRIES = '(key expiries)';
const ITEMS = '(items)';

/**
 * Returns the share of the rate limit and of the disk space that a record uses. Each credential has one for its locks,
 * one for its key expiries, and one for the items of its spreads. Clients without a credential count as one credential.
 */
export function shareOf(credential = '', isKeyExpiry = false, isItem = false): string {
  return credential + (isKeyExpiry ? KEY_EXPIRIES : isItem ? ITEMS : '');
}

interface Line {
  readonly name?: string;
  readonly hold?: PastHold;
  readonly span?: Span;
  /** A span that has `exceptPrefixes`. */
  readonly partial?: Span;
  readonly removal?: Removal;
}

export interface HistoryQuery extends Period {
  readonly name: string;
  readonly limit: number;
  /** `prefixes` replace `name`. The prefixes are sorted, and none begins with another. */
  readonly search?: {
    readonly prefixes?: readonly string[] | undefined;
    readonly isLostOnly: boolean;
    /** As in `search-history`. `name` is then `SPREAD/`. */
    readonly unownedAfter?: string;
    readonly unownedLimit?: number | undefined;
    readonly isByEnd?: boolean;
  };
}

export const MAX_SEARCH_PREFIXES = 1000;

/** What one node has recorded about the names of a query. */
export interface Records {
  /** The matching records, latest end first. One more than the query's limit is included if earlier records exist. */
  readonly holds: readonly PastHold[];
  readonly covered: readonly Period[];
  /** The key expiries that a search for losses has passed over. */
  readonly keyExpiryCount?: number;
  readonly unownedCount?: number;
  /** As `UnownedItems.minRank`. */
  readonly minRank?: number | undefined;
}

const NAME_START = '{"name":';
/** The text that follows the lock name in a line. It cannot occur inside the name, where quotes are escaped. */
const HOLD_START = Buffer.from('","hold":{');
const HOLD_HEAD = /^"since":(\d+),("isApproximate":true,)?"until":(\d+),"cause":"([a-z-]+)"(,"isKeyExpiry")?/;
const HOLD_HEAD_BYTES = 128;
/** The mark of an item. It cannot occur inside a text, where quotes are escaped. */
const ITEM_MARK = new RegExp(`[{,]${RegExp.escape(JSON.stringify(ROLE_METADATA.item))}:"(\\d+)"`);
const TOKEN = /[{,]"token":(\d+)/;
const NEWLINE = 10;
/** A search may pass over thousands of holds of a spread. */
const OFFERS_PER_SLICE = 250;
/** A search reads no further file after this many, so that it ends within the time that its caller allows. */
const MAX_SLICES = 200;
/** Maximum number of covered periods to keep. The time before them is reported as one gap. */
const MAX_PERIODS = 1000;

export function holdLine(name: string, hold: PastHold): string {
  // Encode the name with plain `JSON.stringify`, because all versions search the files for exactly these bytes.
  return `${NAME_START}${JSON.stringify(name)},"hold":${printableJson(hold)}}\n`;
}

export function spanLine(span: Span): string {
  return `${printableJson(span.exceptPrefixes === undefined ? { span } : { partial: span })}\n`;
}

/** Whether the lock was acquired by the time `until`, or may have been if its start time is approximate. */
export function beganBy(
  { since, isApproximate }: Pick<HoldInfo, 'since' | 'isApproximate'>,
  until: number,
  endMs: number,
): boolean {
  // An approximate start time can be late by five seconds plus a few percent of its age.
  return since - (isApproximate === true ? 5000 + (endMs - since) / 20 : 0) <= until;
}

/**
 * Searches a node's history. Reads each chunk at most once, and parses only the records that it returns. `open` is the
 * current span, which has not been written yet.
 */
export async function search(
  store: HistoryStore,
  query: HistoryQuery,
  open: Span | undefined,
  isHeld: (name: string) => boolean,
): Promise<Records> {
  const [after, limit, most] = [query.search?.unownedAfter, query.limit + 1, query.search?.unownedLimit];
  const unowned =
    after === undefined ? undefined : new UnownedItems({ prefix: query.name, after, limit, most, isHeld });
  const found = unowned ?? new LossQuota(limit);
  // Sorted with the latest span first.
  let spans: Span[] = open === undefined ? [] : [open];
  let removedUntil = -1;
  let [keyExpiryCount, slices] = [0, 0];
  const isLostOnly = query.search?.isLostOnly === true;
  for await (const { bytes, isCut } of store.chunks()) {
    for (const _ of offerHolds(bytes, query, found, () => keyExpiryCount++)) {
      slices++;
      await store.pause?.();
    }
    const own = spansIn(bytes);
    spans = spans.concat(own.toReversed());
    for (const removal of removalsIn(bytes))
      if (concerns(removal, query) && !(isLostOnly && removal.of.endsWith(KEY_EXPIRIES)))
        removedUntil = Math.max(removedUntil, removal.until);
    // The lines before this chunk are lost. A span line (which marks a period as completely recorded) is written
    // shortly after its period ends. So the two oldest spans may have had records among the lost lines, and are
    // dropped.
    if (isCut) spans = spans.slice(0, -2);
    if (found.isFull || slices >= MAX_SLICES || (own[0]?.until ?? Number.POSITIVE_INFINITY) < query.since) break;
  }
  const complete = spans
    .filter(
      (span) => span.until > removedUntil && (!concerns(span, query) || (isLostOnly && span.hasAllLosses === true)),
    )
    .map(({ since, until }) => ({ since: Math.max(since, removedUntil + 1), until }));
  return {
    holds: found.holds,
    ...(unowned && { unownedCount: unowned.count, minRank: unowned.minRank }),
    covered: union(complete).slice(-MAX_PERIODS),
    ...(keyExpiryCount > 0 && { keyExpiryCount }),
  };
}

/**
 * Whether the query may match a lock name whose history is incomplete, that is, one in `except` or `exceptPrefixes`.
 */
function concerns({ except = [], exceptPrefixes = [] }: Exceptions, query: HistoryQuery): boolean {
  const prefixes = query.search?.prefixes;
  if (prefixes === undefined)
    return except.includes(query.name) || exceptPrefixes.some((each) => query.name.startsWith(each));
  return (
    [...except, ...exceptPrefixes].some((each) => covers(prefixes, each)) ||
    exceptPrefixes.some((each) => prefixes.some((prefix) => prefix.startsWith(each)))
  );
}

/** Offers the records in `bytes` that match the query, latest first. Yields between batches of them. */
function* offerHolds(
  bytes: Buffer,
  query: HistoryQuery,
  found: LossQuota | UnownedItems,
  onOmittedExpiry: () => void,
): Generator<void, void, void> {
  const { prefixes, isLostOnly = false, unownedAfter, isByEnd } = query.search ?? {};
  const readsMarks = prefixes !== undefined && (isLostOnly || unownedAfter !== undefined);
  if (prefixes?.length === 0) return;
  const start =
    prefixes === undefined
      ? `${JSON.stringify(query.name)},`
      : JSON.stringify(commonPrefix(prefixes[0] ?? '', prefixes.at(-1) ?? '')).slice(0, -1);
  let offered = 0;
  for (const [from, to] of rangesIn(bytes, NAME_START + start).toReversed()) {
    if (found.isFull) break;
    // Filter on the raw bytes first. Parsing every line as JSON could take seconds.
    const nameEnd = bytes.indexOf(HOLD_START, from) + 1;
    if (nameEnd <= from || nameEnd > to) continue;
    const headAt = nameEnd - 1 + HOLD_START.length;
    const [, since, approximate, until, cause, keyExpiry] =
      HOLD_HEAD.exec(bytes.toString('latin1', headAt, headAt + HOLD_HEAD_BYTES)) ?? [];
    if (cause === undefined || Number(until) < query.since) continue;
    if (isLostOnly && !isLossCause(cause)) continue;
    const began = { since: Number(since), ...(approximate !== undefined && { isApproximate: true as const }) };
    if (!beganBy(began, query.until, Number(until))) continue;
    const name = prefixes === undefined ? query.name : (parse(`${bytes.toString('utf8', from, nameEnd)}}`).name ?? '');
    if (prefixes !== undefined && !covers(prefixes, name)) continue;
    if (isLostOnly && keyExpiry !== undefined) {
      onOmittedExpiry();
      continue;
    }
    const line = bytes.toString('utf8', from, to);
    const read = (): PastHold | undefined => {
      const { hold } = parse(line);
      return hold === undefined || prefixes === undefined ? hold : { name, ...hold };
    };
    const rank = unownedAfter === undefined ? 0 : Number(isByEnd === true ? until : TOKEN.exec(line)?.[1]);
    found.offer(readsMarks ? itemOfMark(name, ITEM_MARK.exec(line)?.[1])?.spread : undefined, read, name, rank);
    if (++offered % OFFERS_PER_SLICE === 0) yield;
  }
}

/** Returns the bytes that the records of each share take. */
export function sizesIn(bytes: Buffer): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>();
  for (const [from, to] of rangesIn(bytes, NAME_START)) {
    const { hold } = parse(bytes.toString('utf8', from, to));
    if (hold !== undefined) sizes.set(shareOfHold(hold), (sizes.get(shareOfHold(hold)) ?? 0) + to - from);
  }
  return sizes;
}

function shareOfHold({ identity, isKeyExpiry, metadata }: PastHold): string {
  return shareOf(identity?.credential, isKeyExpiry, metadata?.[ROLE_METADATA.item] !== undefined);
}

/**
 * Removes the records of `share` from history lines, and merges the span and removal lines. `isCut` means that the
 * lines before `bytes` are lost.
 */
export function compact(bytes: Buffer, share: string | undefined, isCut: boolean): Buffer {
  const removals = new Map<string, { until: number; readonly names: NameCover }>();
  const remove = (of: string, until: number, exceptions: Exceptions): void => {
    const removal = removals.getOrInsertComputed(of, () => ({ until, names: new NameCover() }));
    removal.until = Math.max(removal.until, until);
    removal.names.addAll(exceptions);
  };
  for (const removal of removalsIn(bytes)) remove(removal.of, removal.until, removal);
  const spans = spansIn(bytes);
  for (const span of spans)
    if ((span.except ?? span.exceptPrefixes) !== undefined)
      remove(shareOf(RATE_LIMIT, span.hasAllLosses), span.until, span);
  const kept: Buffer[] = [];
  let firstEnd: number | undefined;
  for (const [from, to] of rangesIn(bytes, NAME_START)) {
    const { name, hold } = parse(bytes.toString('utf8', from, to));
    if (name === undefined || hold === undefined) continue;
    firstEnd ??= hold.until;
    if (shareOfHold(hold) === share) remove(share, hold.until, { except: [name] });
    else kept.push(bytes.subarray(from, to + 1));
  }
  if (isCut) remove(EARLIER_FILES, firstEnd ?? spans.at(-1)?.until ?? 0, { exceptPrefixes: [''] });
  const notes = [
    ...union(spans).slice(-MAX_PERIODS).map(spanLine),
    ...[...removals].map(
      ([of, { until, names }]) => `${printableJson({ removal: { of, until, ...names.toJSON() } })}\n`,
    ),
  ];
  return Buffer.concat([...kept, Buffer.from(notes.join(''))]);
}

/** Joins periods that touch or overlap. Earliest first. */
export function union(periods: readonly Period[]): Period[] {
  const joined: { since: number; until: number }[] = [];
  for (const { since, until } of periods.toSorted((a, b) => a.since - b.since)) {
    const last = joined.at(-1);
    if (last !== undefined && since <= last.until) last.until = Math.max(last.until, until);
    else joined.push({ since, until });
  }
  return joined;
}

/** Returns the spans in `bytes`, in the order in which they were written. */
function spansIn(bytes: Buffer): Span[] {
  return [...rangesIn(bytes, '{"span":'), ...rangesIn(bytes, '{"partial":')]
    .sort(([a], [b]) => a - b)
    .map(([from, to]) => parse(bytes.toString('utf8', from, to)))
    .flatMap(({ span, partial }) => span ?? partial ?? []);
}

function removalsIn(bytes: Buffer): Removal[] {
  return rangesIn(bytes, '{"removal":').flatMap(([from, to]) => parse(bytes.toString('utf8', from, to)).removal ?? []);
}

/** Returns the offsets of the lines that begin with `text`, without their line feeds. */
function rangesIn(bytes: Buffer, text: string): (readonly [from: number, to: number])[] {
  const start = Buffer.from(text);
  const ranges: (readonly [number, number])[] = [];
  for (let at = bytes.indexOf(start); at >= 0;) {
    const end = bytes.indexOf(NEWLINE, at);
    if (end < 0) break;
    // Accept a match only at the start of a line, because users' metadata may contain the same text.
    if (at === 0 || bytes[at - 1] === NEWLINE) ranges.push([at, end]);
    at = bytes.indexOf(start, end);
  }
  return ranges;
}

function parse(line: string): Line {
  try {
    return JSON.parse(line) as Line;
  } catch {
    // Skip a line that a crash has torn. No span covers it, so its time is reported as a gap.
    return {};
  }
}
