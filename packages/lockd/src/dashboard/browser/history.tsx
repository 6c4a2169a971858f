import { metadataWords, printable } from '@lockd/client/portable';
import {
  canonicalName,
  type HoldInfo,
  isLossCause,
  type LockHistory,
  type PastHold,
  type Period,
} from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { endingText } from '../../explain/hold-text.ts';
import { ownerParts } from '../../explain/owner-text.ts';
import { preciseDurationText } from '../../support/duration-text.ts';
import { clusterNowMs } from './cluster-time.ts';
import { connection } from './connection.ts';
import { Badge, Card, type Column, clockText, countText, Missing, Table, type Tone, Who } from './parts.tsx';
import { type Polled, usePoll } from './polling.ts';
import { linkTo, type Route, setOptions } from './route.ts';

const HOLDS_SHOWN = 50;
/** How much the nodes' records of one event can differ. */
const SKEW_MS = 1000;
const MAX_DATE_MS = 8.64e15;
/**
 * Maximum number of rows in the timeline. Holders that overlap in time, as in a semaphore, are drawn in separate rows.
 */
const MAX_LANES = 6;
/** The history is polled seldom, because each request reads files on all nodes. */
export const HISTORY_POLL_MS = 10_000;

type Hold = HoldInfo & Partial<PastHold>;

export const HOLDER: Column<Hold> = {
  title: 'Holder',
  cell: (hold) => <Who owner={hold} isBrief more={notesOf(hold)} />,
};

const COLUMNS: readonly Column<Hold>[] = [
  HOLDER,
  {
    title: 'From',
    kind: 'short',
    cell: ({ since, isApproximate }) => `${isApproximate ? 'about ' : ''}${clockText(since)}`,
  },
  {
    title: 'Held for',
    kind: 'number',
    cell: ({ since, until = clusterNowMs() }) => preciseDurationText(Math.max(0, until - since)),
  },
  { title: 'End', cell: (hold) => <EndBadge hold={hold} /> },
];

function endOf(hold: Hold): string {
  return hold.cause === undefined ? 'still held' : endingText(hold as PastHold);
}

export function isLoss({ cause, isKeyExpiry }: Hold): boolean {
  return cause !== undefined && isLossCause(cause) && isKeyExpiry !== true;
}

function toneOf(hold: Hold): Tone {
  return hold.cause === undefined ? 'info' : isLoss(hold) ? 'bad' : 'good';
}

export function EndBadge({ hold }: { readonly hold: Hold }): JSX.Element {
  return <Badge tone={toneOf(hold)}>{endOf(hold)}</Badge>;
}

function notesOf({ waiters = 0, takenBy, forcedBy, mode, permits }: Hold): string[] {
  return [
    ...(mode === 'shared' ? [mode] : permits === undefined ? [] : [`${countText(permits)} permits`]),
    ...(waiters > 0 ? [`${countText(waiters)} waiting at the end`] : []),
    ...(takenBy === undefined ? [] : [`taken by ${ownerParts(takenBy)[0]}`]),
    ...(takenBy === undefined ? metadataWords({ ...forcedBy } as Record<string, string>) : []),
  ];
}

/** Links to the history of a lock up to the end of one hold. */
export function linkToHold(name: string, until: number): string {
  return linkTo('lock', name, new URLSearchParams({ until: String(Math.ceil(until)) }));
}

function untilOf({ options }: Route): number | null {
  const text = options.get('until') ?? '';
  return /^\d+$/.test(text) && Number(text) <= MAX_DATE_MS ? Number(text) : null;
}

function keyOf({ session, handle, token, mode }: Hold): string {
  return `${session}/${handle}/${token}/${mode}`;
}

interface LoadedHistory extends LockHistory {
  /** The losses at the selected time, the nearest first. The holds that overlap one could fill the page. */
  readonly losses: readonly PastHold[];
  /** The loss that a link has selected. */
  readonly linkedLoss: PastHold | undefined;
  /** The last recorded hold, whatever time is selected, and whether a later one is in progress. */
  readonly latest: PastHold | undefined;
  readonly isHeld: boolean;
}

/** Polls the history of the route's lock, and reads at once when `key` changes. */
export function useHistory(route: Route, key: string): Polled<LoadedHistory> {
  const until = untilOf(route);
  return usePoll(`${until} ${key}`, () => loadHistory(route.text, until), { intervalMs: HISTORY_POLL_MS });
}

async function loadHistory(name: string, until: number | null): Promise<LoadedHistory> {
  const wireName = canonicalName(name);
  const read = (end: number | null, limit: number): Promise<LockHistory> =>
    connection.request<LockHistory>((id) => ['history', id, wireName, null, end, limit]);
  const [history, present = history, lost] = await Promise.all([
    read(until, HOLDS_SHOWN),
    until === null ? undefined : read(null, 1),
    until === null
      ? undefined
      : connection.request<LockHistory>((id) => [
          'search-history',
          id,
          wireName,
          Math.max(0, until - SKEW_MS),
          until,
          HOLDS_SHOWN,
          false,
          true,
        ]),
  ]);
  const distanceOf = (hold: PastHold): number => Math.abs(hold.until - (until ?? 0));
  const losses = (lost?.holds ?? []).toSorted((a, b) => distanceOf(a) - distanceOf(b));
  const linkedLoss = losses.find((hold) => distanceOf(hold) <= SKEW_MS);
  return { ...history, losses, linkedLoss, latest: present.holds[0], isHeld: present.current.length > 0 };
}

function TimePicker({ route }: { readonly route: Route }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const until = untilOf(route);
  useEffect(() => {
    // Copying the time back into the field would disturb the typing.
    if (input.current === null || input.current === document.activeElement) return;
    const localMs = until === null ? Number.NaN : until - 60_000 * new Date(until).getTimezoneOffset();
    input.current.valueAsNumber = 60_000 * Math.floor(localMs / 60_000);
  }, [until]);
  return (
    <div class="row">
      <label class="row">
        <small>Up to</small>
        <input
          ref={input}
          type="datetime-local"
          onChange={({ currentTarget }) => {
            // The input field has no seconds, so include the whole selected minute.
            const wallMs = new Date(currentTarget.value).getTime() + 59_999;
            setOptions(route, { until: wallMs >= 0 ? [String(wallMs)] : [] });
          }}
        />
      </label>
      {until !== null && <a href={linkTo('lock', route.text)}>Show the latest</a>}
    </div>
  );
}

interface HistoryProps {
  readonly route: Route;
  readonly polled: Polled<LoadedHistory>;
}

/** Shows the past and current holders of a lock, as a timeline and as a table. */
export function History({ route, polled }: HistoryProps): JSX.Element {
  const until = untilOf(route);
  const { data, atMs = 0, error } = polled;
  const picker = <TimePicker route={route} />;
  if (data === undefined) {
    return (
      <Card title="History" aside={picker}>
        <Missing polled={polled} />
      </Card>
    );
  }
  const holds = [
    ...new Map([...data.losses, ...data.current, ...data.holds].map((hold) => [keyOf(hold), hold])).values(),
  ];
  const period = { since: Math.min(...holds.map(({ since }) => since)), until: Math.min(until ?? atMs, atMs) };
  const gaps = data.gaps.filter((gap) => gap.since > 0 && gap.until > period.since);
  const start = data.gaps.find((gap) => gap.since === 0);
  const notes = [
    'Only holds that were long, made others wait, were lost, or belong to an item of a spread are recorded.',
    data.isMore ? 'Set a time to see earlier ones.' : start && `The records begin at ${clockText(start.until)}.`,
    data.currentCount === null && 'The current holders are unknown.',
    (data.currentCount ?? 0) > data.current.length &&
      `${data.current.length} of ${data.currentCount} current holders are shown.`,
    gaps.length > 0 && 'Holds that ended in the hatched periods may be missing.',
    data.missingNodes.length > 0 && printable(`The records of ${data.missingNodes.join(', ')} are missing.`),
    error && `Not updated since ${clockText(atMs)}: ${error.message}.`,
  ];
  return (
    <Card title="History" aside={picker} footer={<small>{notes.filter(Boolean).join(' ')}</small>}>
      {holds.length > 0 && <Timeline period={period} holds={holds} gaps={gaps} />}
      <Table rows={holds} columns={COLUMNS} keyOf={keyOf} empty="No holds are recorded." />
    </Card>
  );
}

interface TimelineProps {
  readonly period: Period;
  readonly holds: readonly Hold[];
  readonly gaps: readonly Period[];
}

function Timeline({ period, holds, gaps }: TimelineProps): JSX.Element {
  const percentOf = (wallMs: number): number =>
    100 * Math.min(1, Math.max(0, (wallMs - period.since) / Math.max(1, period.until - period.since)));
  const placeOf = ({ since, until = period.until }: Hold | Period): { left: string; right: string } => ({
    left: `${percentOf(since)}%`,
    right: `${100 - percentOf(until)}%`,
  });
  const ends: number[] = [];
  const placed = holds
    .toSorted((a, b) => a.since - b.since)
    .map((hold) => {
      const free = hold.mode === 'exclusive' ? 0 : ends.findIndex((end) => end <= hold.since);
      const lane = free >= 0 ? free : Math.min(ends.length, MAX_LANES - 1);
      ends[lane] = hold.until ?? Number.POSITIVE_INFINITY;
      return { hold, lane };
    });
  return (
    <>
      <div class="timeline" role="img" aria-label="Timeline of the holds in the table">
        {gaps.map((gap) => (
          <span key={gap.since} class="gap" style={placeOf(gap)} title="Holds may be missing" />
        ))}
        {placed.map(({ hold, lane }) => (
          <span
            key={keyOf(hold)}
            class={toneOf(hold)}
            style={{ ...placeOf(hold), top: `${(100 * lane) / ends.length}%`, height: `${100 / ends.length}%` }}
            title={`${ownerParts(hold)[0]}, from ${clockText(hold.since)}: ${endOf(hold)}`}
          />
        ))}
      </div>
      <div class="axis">
        {[0, 0.5, 1].map((share) => (
          <small key={share}>{clockText(period.since + share * (period.until - period.since))}</small>
        ))}
      </div>
    </>
  );
}
