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
import { useEffect, useState } from 'preact/hooks';
import { endingText } from '../../explain/hold-text.ts';
import { ownerParts } from '../../explain/owner-text.ts';
import { preciseDurationText } from '../../support/duration-text.ts';
import { clusterNowMs } from './cluster-time.ts';
import { connection } from './connection.ts';
import { Badge, Card, type Column, clockText, countText, Missing, Table, type Tone, Who } from './parts.tsx';
import { usePoll } from './polling.ts';

const HOLDS_SHOWN = 50;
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

function isLoss({ cause, isKeyExpiry }: Hold): boolean {
  return cause !== undefined && isLossCause(cause) && isKeyExpiry !== true;
}

function toneOf(hold: Hold): Tone {
  return hold.cause === undefined ? 'info' : isLoss(hold) ? 'bad' : 'good';
}

export function EndBadge({ hold }: { readonly hold: Hold }): JSX.Element {
  return (
    <span class="ending">
      <Badge tone={toneOf(hold)}>{endOf(hold)}</Badge>
    </span>
  );
}

function notesOf({ waiters = 0, takenBy, forcedBy, mode, permits }: Hold): string[] {
  return [
    ...(mode === 'shared' ? [mode] : permits === undefined ? [] : [`${countText(permits)} permits`]),
    ...(waiters > 0 ? [`${countText(waiters)} waiting at the end`] : []),
    ...(takenBy === undefined ? [] : [`taken by ${ownerParts(takenBy)[0]}`]),
    ...(takenBy === undefined ? metadataWords({ ...forcedBy } as Record<string, string>) : []),
  ];
}

interface HistoryProps {
  readonly name: string;
  /** Receives the latest recorded hold if it was lost, and otherwise undefined. */
  readonly onLatestLoss: (hold: PastHold | undefined) => void;
}

/** Shows the past and current holders of a lock, as a timeline and as a table. */
export function History({ name, onLatestLoss }: HistoryProps): JSX.Element {
  const [until, setUntil] = useState<number | null>(null);
  const polled = usePoll(
    String(until),
    () => connection.request<LockHistory>((id) => ['history', id, canonicalName(name), null, until, HOLDS_SHOWN]),
    { intervalMs: HISTORY_POLL_MS },
  );
  const { data, atMs = 0, error } = polled;
  useEffect(() => {
    const latest = data?.current.length === 0 ? data.holds[0] : undefined;
    if (until === null) onLatestLoss(latest && isLoss(latest) ? latest : undefined);
  }, [data]);
  const picker = (
    <label class="row">
      <small>Up to</small>
      <input
        type="datetime-local"
        onChange={({ currentTarget }) => {
          // The input field has no seconds, so include the whole selected minute.
          const wallMs = new Date(currentTarget.value).getTime() + 59_999;
          setUntil(wallMs >= 0 ? wallMs : null);
        }}
      />
    </label>
  );
  if (data === undefined) {
    return (
      <Card title="History" aside={picker}>
        <Missing polled={polled} />
      </Card>
    );
  }
  const holds: readonly Hold[] = [...data.current, ...data.holds];
  const period = { since: Math.min(...holds.map(({ since }) => since)), until: Math.min(until ?? atMs, atMs) };
  const gaps = data.gaps.filter((gap) => gap.since > 0 && gap.until > period.since);
  const start = data.gaps.find((gap) => gap.since === 0);
  const notes = [
    'Only holds that were long, made others wait, or were lost are recorded.',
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
      <Table
        rows={holds}
        columns={COLUMNS}
        keyOf={({ session, handle, token, mode }) => `${session}/${handle}/${token}/${mode}`}
        empty="No holds are recorded."
      />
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
            key={`${hold.session}/${hold.handle}/${hold.token}/${hold.mode}`}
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
