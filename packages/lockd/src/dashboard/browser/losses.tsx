import { printable } from '@lockd/client/portable';
import { LIMITS, type LockHistory, type NodeStatus, type PastHold } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { missingLossesText } from '../../explain/hold-text.ts';
import { preciseDurationText } from '../../support/duration-text.ts';
import { clusterNowMs } from './cluster-time.ts';
import { connection } from './connection.ts';
import { lossesIn } from './health.ts';
import { EndBadge, HISTORY_POLL_MS, HOLDER } from './history.tsx';
import { Card, type Column, clockText, LockLink, Missing, Name, Table } from './parts.tsx';
import { type Polled, usePoll } from './polling.ts';

const LOSSES_SHOWN = 10;
/** How far a read reaches back before the previous one. It allows for nodes whose clocks differ. */
const OVERLAP_MS = 600_000;

type Losses = Pick<LockHistory, 'holds' | 'isMore' | 'missingNodes'>;

const COLUMNS: readonly Column<PastHold>[] = [
  { title: 'Lock', cell: ({ name = '' }) => <LockLink name={name} /> },
  HOLDER,
  {
    title: 'End',
    cell: (hold) => (
      <>
        <EndBadge hold={hold} />
        <small class="when">
          {clockText(hold.until)}, after {hold.isApproximate && 'about '}
          {preciseDurationText(Math.max(0, hold.until - hold.since))}
        </small>
      </>
    ),
  },
];

function keyOf({ name, session, handle, token }: PastHold): string {
  return `${session}/${handle}/${token}/${name}`;
}

/**
 * Polls the latest losses that the credential may see, and reads at once when `key` changes. Only the first read covers
 * the whole history, because that can take every node through all its files.
 */
function useLosses(limit: number, key = ''): Polled<Losses> {
  const known = useRef<Losses & { readonly since: number }>({ holds: [], isMore: false, missingNodes: [], since: 0 });
  const load = async (): Promise<Losses> => {
    const [{ since }, askedMs] = [known.current, clusterNowMs()];
    const found = await connection.request<LockHistory>((id) => [
      'search-history',
      id,
      '',
      since,
      null,
      limit,
      true,
      true,
    ]);
    const earlier = known.current;
    const holds = [...new Map([...earlier.holds, ...found.holds].map((hold) => [keyOf(hold), hold])).values()];
    known.current = {
      holds: holds.sort((a, b) => b.until - a.until).slice(0, limit),
      isMore: earlier.isMore || found.isMore || holds.length > limit,
      missingNodes: [...new Set([...earlier.missingNodes, ...found.missingNodes])],
      since: Math.max(0, Math.floor(askedMs - OVERLAP_MS)),
    };
    return known.current;
  };
  return usePoll(key, load, { intervalMs: HISTORY_POLL_MS });
}

/** Lists the latest lost locks, however old. A change of the node's count of losses causes a read. */
export function LatestLosses({ status }: { readonly status: NodeStatus }): JSX.Element {
  const polled = useLosses(LOSSES_SHOWN, String(lossesIn(status)));
  return (
    <LossCard
      title="Latest losses"
      polled={polled}
      rows={polled.data?.holds}
      empty="No loss is recorded."
      note={missingLossesText(status.level)}
    />
  );
}

/** Lists the lost locks whose names contain `text`. The nodes search only by prefix, so the page filters. */
export function FoundLosses({ text }: { readonly text: string }): JSX.Element {
  const polled = useLosses(LIMITS.maxRowsPerReport);
  const { holds, isMore = false } = polled.data ?? {};
  const rows = holds?.filter(({ name = '' }) => name.toLowerCase().includes(text.toLowerCase()));
  return (
    <LossCard
      title={
        <>
          Latest losses of locks that contain <Name name={text} />
        </>
      }
      polled={polled}
      rows={rows?.slice(0, LOSSES_SHOWN)}
      empty={isMore ? `No such loss is among the latest ${holds?.length}.` : 'No such loss is recorded.'}
    />
  );
}

interface LossCardProps {
  readonly title: JSX.Element | string;
  readonly polled: Polled<Losses>;
  readonly rows: readonly PastHold[] | undefined;
  readonly empty: string;
  readonly note?: string | undefined;
}

function LossCard({ title, polled, rows, empty, note }: LossCardProps): JSX.Element {
  const { data, atMs = 0, error } = polled;
  const notes = [
    note,
    data && data.missingNodes.length > 0 && printable(`Records of ${data.missingNodes.join(', ')} may be missing.`),
    data && error && `Not updated since ${clockText(atMs)}: ${error.message}.`,
  ].filter(Boolean);
  return (
    <Card
      title={title}
      aside={
        <small>
          for more, run <code>lockd history --lost</code>
        </small>
      }
      footer={notes.length > 0 && <small>{notes.join(' ')}</small>}
    >
      {rows === undefined ? (
        <Missing polled={polled} />
      ) : (
        <Table rows={rows} columns={COLUMNS} keyOf={keyOf} empty={empty} />
      )}
    </Card>
  );
}
