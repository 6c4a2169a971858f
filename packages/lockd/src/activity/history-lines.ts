/**
 * The lines of a node's history, and the search in them. A line is a hold that has ended, or a span: a period in which
 * the node recorded every notable hold. A span is written after its holds. Whatever no span covers is a gap, so crashes,
 * failed writes and deleted files need no record of their own.
 */
import type { HoldInfo, PastHold, Period } from '@lockd/client/protocol';
import type { HistoryStore } from './history-files.ts';

export interface Span extends Period {
  /** Names whose holds were not all recorded. */
  readonly except?: readonly string[];
}

export interface HistoryQuery extends Period {
  readonly name: string;
  readonly limit: number;
}

/** What one node has recorded about a name. */
export interface Records {
  /** Latest end first. There is one more than the limit if earlier ones exist. */
  readonly holds: readonly PastHold[];
  readonly covered: readonly Period[];
}

const SPAN_START = '{"span":';
/** What follows the name if the hold's start is not approximate. */
const EXACT_START = /^"hold":\{"since":(\d+),"until"/;
const EXACT_START_BYTES = 48;
const NEWLINE = 10;
/** Earlier periods are reported as one gap. */
const MAX_PERIODS = 1000;

export function holdLine(name: string, hold: PastHold): string {
  return `${JSON.stringify({ name, hold })}\n`;
}

export function spanLine(span: Span): string {
  return `${JSON.stringify({ span })}\n`;
}

/** Whether the hold began by the time `until`, or may have. */
export function beganBy({ since, isApproximate }: HoldInfo, until: number, endMs: number): boolean {
  // The times in the log are up to five seconds late, and a few percent of their age.
  return since - (isApproximate === true ? 5000 + (endMs - since) / 20 : 0) <= until;
}

/** `open` is the span that has not been written yet. */
export async function search(store: HistoryStore, query: HistoryQuery, open: Span | undefined): Promise<Records> {
  const holds: PastHold[] = [];
  // Latest first.
  let spans: Span[] = open === undefined ? [] : [open];
  for await (const { bytes, isCut } of store.chunks()) {
    // A search for an early time passes all later holds of the name, and parsing them could take seconds.
    const isLater = (at: number): boolean =>
      Number(EXACT_START.exec(bytes.toString('latin1', at, at + EXACT_START_BYTES))?.[1]) > query.until;
    const found = linesIn(bytes, `{"name":${JSON.stringify(query.name)},`, isLater).flatMap(({ hold }) => hold ?? []);
    for (const hold of found.toReversed())
      if (hold.until >= query.since && beganBy(hold, query.until, hold.until) && holds.length <= query.limit)
        holds.push(hold);
    const own = linesIn(bytes, SPAN_START).flatMap(({ span }) => span ?? []);
    spans = spans.concat(own.toReversed());
    // A span is written a moment after its end, so two may have had holds among the lines that are gone.
    if (isCut) spans = spans.slice(0, -2);
    if (holds.length > query.limit || (own[0]?.until ?? Number.POSITIVE_INFINITY) < query.since) break;
  }
  const complete = spans.filter(({ except }) => except?.includes(query.name) !== true);
  return { holds, covered: union(complete).slice(-MAX_PERIODS) };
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

/** Parses the lines that begin with `text`, and skips torn ones. `isSkipped` gets the offset after `text`. */
function linesIn(
  bytes: Buffer,
  text: string,
  isSkipped: (at: number) => boolean = () => false,
): { readonly hold?: PastHold; readonly span?: Span }[] {
  const start = Buffer.from(text);
  const lines = [];
  for (let at = bytes.indexOf(start); at >= 0; at = bytes.indexOf(start, at + 1)) {
    if (isSkipped(at + start.length)) continue;
    const end = bytes.indexOf(NEWLINE, at);
    if (end < 0) break;
    // Metadata may look like the start of a line.
    if (at > 0 && bytes[at - 1] !== NEWLINE) continue;
    try {
      lines.push(JSON.parse(bytes.toString('utf8', at, end)) as { readonly hold?: PastHold; readonly span?: Span });
    } catch {
      // No span covers a line that a crash has torn.
    }
  }
  return lines;
}
