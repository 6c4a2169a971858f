import { printable } from '@lockd/client/portable';
import { itemNameOf, type NodeStatus, type PastHold } from '@lockd/client/protocol';
import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import { missingLossesText } from '../../explain/hold-text.ts';
import { roleOfOwner } from '../../explain/lock-role.ts';
import { counted } from '../../support/counted.ts';
import { preciseDurationText } from '../../support/duration-text.ts';
import { lossesIn } from './health.ts';
import { EndBadge, HISTORY_POLL_MS, HOLDER, linkToHold } from './history.tsx';
import { type Losses, LossReader, lossKeyOf } from './loss-reader.ts';
import { Pager, pageOf } from './pager.tsx';
import { Card, type Column, clockText, Missing, Name, Table } from './parts.tsx';
import { type Polled, usePoll } from './polling.ts';
import { linkTo, type Route } from './route.ts';

const LOSSES_SHOWN = 10;

interface LossRow extends PastHold {
  /** The earlier losses that this row stands for, and the search that finds them. */
  readonly earlier?: { readonly count: number; readonly text: string; readonly isCut: boolean };
}

export const END: Column<PastHold> = {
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
};

const COLUMNS: readonly Column<LossRow>[] = [
  {
    title: 'Lock',
    cell: ({ name = '', until, earlier }) => (
      <>
        <a href={linkToHold(name, until)}>
          <Name name={name} />
        </a>
        {earlier !== undefined && earlier.count > 0 && (
          <small class="when">
            <a href={linkTo('locks', earlier.text)}>
              and {earlier.isCut && 'at least '}
              {counted(earlier.count, 'earlier loss', 'earlier losses')}
              {earlier.text !== name && ' in its spread'}
            </a>
          </small>
        )}
      </>
    ),
  },
  HOLDER,
  END,
];

/** Polls the latest losses, and reads at once when `key` changes. */
function useLosses(key = ''): Polled<Losses> {
  const [reader] = useState(() => new LossReader());
  return usePoll(key, () => reader.read(), { intervalMs: HISTORY_POLL_MS });
}

/** Keeps the latest loss of each lock or spread, so that one of them cannot hide the others. */
function latestOfEach({ holds, isMore }: Losses): LossRow[] {
  const rows = new Map<string, LossRow>();
  for (const hold of holds) {
    const role = roleOfOwner(hold.name ?? '', hold);
    const text = role?.type === 'item' ? itemNameOf(role.spread, '') : (hold.name ?? '');
    const latest = rows.get(text);
    rows.set(text, {
      ...(latest ?? hold),
      earlier: { count: (latest?.earlier?.count ?? -1) + 1, text, isCut: isMore },
    });
  }
  return [...rows.values()];
}

/** Lists the latest lost locks, however old. A change of the node's count of losses causes a read. */
export function LatestLosses({ status }: { readonly status: NodeStatus }): JSX.Element {
  const polled = useLosses(String(lossesIn(status)));
  const rows = polled.data && latestOfEach(polled.data);
  return (
    <LossCard
      title="Latest losses"
      aside={rows && rows.length > LOSSES_SHOWN && <small>{`${LOSSES_SHOWN} of ${rows.length} locks`}</small>}
      polled={polled}
      rows={rows?.slice(0, LOSSES_SHOWN)}
      empty="No loss is recorded."
      note={missingLossesText(status.level)}
    />
  );
}

/** Lists the lost locks whose names contain the route's text. The nodes search only by prefix, so the page filters. */
export function FoundLosses({ route }: { readonly route: Route }): JSX.Element {
  const { text } = route;
  const polled = useLosses();
  const rows = polled.data?.holds.filter(({ name = '' }) => name.toLowerCase().includes(text.toLowerCase()));
  const count = rows?.length ?? 0;
  const paging = { route, key: 'losses', size: LOSSES_SHOWN };
  const { first, end } = pageOf(paging, count);
  return (
    <LossCard
      title={
        <>
          Latest losses of locks that contain <Name name={text} />
        </>
      }
      aside={<Pager paging={paging} count={count} />}
      polled={polled}
      rows={rows?.slice(first, end)}
      empty={polled.data?.isMore === true ? 'No such loss was found.' : 'No such loss is recorded.'}
    />
  );
}

interface LossCardProps {
  readonly title: ComponentChildren;
  readonly aside: ComponentChildren;
  readonly polled: Polled<Losses>;
  readonly rows: readonly LossRow[] | undefined;
  readonly empty: string;
  readonly note?: string | undefined;
}

function LossCard({ title, aside, polled, rows, empty, note }: LossCardProps): JSX.Element {
  const { data, atMs = 0, error } = polled;
  const notes = [
    note,
    data && data.missingNodes.length > 0 && printable(`Records of ${data.missingNodes.join(', ')} may be missing.`),
    data && error && `Not updated since ${clockText(atMs)}: ${error.message}.`,
    data?.isMore === true && `This page has read only ${data.holds.length} of the latest losses of all locks.`,
  ].filter(Boolean);
  return (
    <Card
      title={title}
      aside={aside}
      footer={
        <small>
          {notes.join(' ')} For more, run <code>lockd history --lost</code>.
        </small>
      }
    >
      {rows === undefined ? (
        <Missing polled={polled} />
      ) : (
        <Table rows={rows} columns={COLUMNS} keyOf={lossKeyOf} empty={empty} />
      )}
    </Card>
  );
}
