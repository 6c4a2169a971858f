import { canonicalName, type NameInfo } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { reservedText } from '../../support/lock-text.ts';
import { connection } from './connection.ts';
import { ageText, Badge, Card, type Column, countText, LockLink, Missing, Name, Table, Who } from './parts.tsx';
import { useViewData } from './polling.ts';

const PAGE_ROWS = 50;

const COLUMNS: readonly Column<NameInfo>[] = [
  {
    title: 'Lock',
    cell: (info) => (
      <div class="row">
        <LockLink name={info.name} />
        <KindBadge info={info} />
      </div>
    ),
  },
  { title: 'Holder', cell: holderOf },
  { title: 'Held for', kind: 'number', cell: ({ holders: [holder] }) => ageText(holder?.since) || undefined },
  { title: 'Waiting', kind: 'number', cell: ({ waiterCount }) => countText(waiterCount) },
];

export function KindBadge({ info: { limit, holders } }: { readonly info: NameInfo }): JSX.Element | null {
  if (limit !== null) return <Badge tone="plain">semaphore of {countText(limit)}</Badge>;
  return holders[0]?.mode === 'shared' ? <Badge tone="plain">shared</Badge> : null;
}

function holderOf({ holders: [holder], holderCount, reservations: [reservation] = [] }: NameInfo): JSX.Element {
  if (holder === undefined) return <span class="soft">{reservation ? reservedText(reservation) : 'nobody'}</span>;
  return (
    <Who owner={holder} isBrief>
      {holderCount > 1 && <Badge tone="plain">and {countText(holderCount - 1)} more</Badge>}
    </Who>
  );
}

/** The locks in use whose names start with `prefix`, page by page. */
export function LocksView({ prefix }: { readonly prefix: string }): JSX.Element {
  const [paging, setPaging] = useState({ prefix, cursors: [] as readonly string[] });
  /** The last name of each earlier page. */
  const cursors = paging.prefix === prefix ? paging.cursors : [];
  const after = cursors.at(-1);
  const polled = useViewData(JSON.stringify([prefix, after]), () =>
    // One more row shows whether there is another page.
    connection.request<readonly NameInfo[]>((id) => [
      'list',
      id,
      canonicalName(prefix),
      PAGE_ROWS + 1,
      after === undefined ? null : canonicalName(after),
    ]),
  );
  const rows = polled.data?.slice(0, PAGE_ROWS);
  const last = (polled.data?.length ?? 0) > PAGE_ROWS ? rows?.at(-1)?.name : undefined;
  const pager = (cursors.length > 0 || last !== undefined) && (
    <div class="row">
      <small>page {cursors.length + 1}</small>
      <button
        type="button"
        disabled={after === undefined}
        onClick={() => setPaging({ prefix, cursors: cursors.slice(0, -1) })}
      >
        Previous
      </button>
      <button
        type="button"
        disabled={last === undefined || last === after}
        onClick={() => setPaging({ prefix, cursors: [...cursors, last as string] })}
      >
        Next
      </button>
    </div>
  );
  const isListed = prefix === '' || rows === undefined || after !== undefined || rows[0]?.name === prefix;
  return (
    <Card
      title={
        prefix === '' ? (
          'Locks in use'
        ) : (
          <>
            Locks that start with <Name name={prefix} />
          </>
        )
      }
      aside={pager}
      footer={
        !isListed && (
          <span>
            A lock or a schedule that is not in use may have a history: open <LockLink name={prefix} />
          </span>
        )
      }
    >
      {rows === undefined ? (
        <Missing polled={polled} />
      ) : (
        <Table rows={rows} columns={COLUMNS} keyOf={({ name }) => name} empty="No such lock is held or awaited." />
      )}
    </Card>
  );
}
