import { itemNameOf, type PastHold } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { readItemsOf, readUnowned, type SpreadMember, type SpreadState } from '../../explain/spread-state.ts';
import { unownedNotes } from '../../explain/spread-text.ts';
import { clusterNowMs } from './cluster-time.ts';
import { HISTORY_POLL_MS, HOLDER } from './history.tsx';
import { END } from './losses.tsx';
import { CursorPager, cursorOf } from './pager.tsx';
import { Badge, Card, type Column, countText, LockLink, Missing, Table, Who } from './parts.tsx';
import { usePoll } from './polling.ts';
import { READER } from './reader.ts';
import { linkTo, linkToLocksOf, type Route } from './route.ts';

const UNOWNED_SHOWN = 20;
const ITEMS_SHOWN = 10;
/** Each further one would cost another scan of the lock table. */
const MEMBERS_WITH_ITEMS = 3;

/** The instances of a spread, with their shares. */
export function SpreadMembers({ spread: { name, members } }: { readonly spread: SpreadState }): JSX.Element {
  const most = Math.max(1, ...members.map(({ owned = 0 }) => owned));
  const named = members.filter(({ isDisconnected }) => isDisconnected === true).slice(0, MEMBERS_WITH_ITEMS);
  const columns: readonly Column<SpreadMember>[] = [
    {
      title: 'Instance',
      cell: (member) => (
        <>
          <Who owner={member}>{member.isDisconnected === true && <Badge tone="warn">disconnected</Badge>}</Who>
          <div class="meter" style={{ width: `${(100 * (member.owned ?? 0)) / most}%` }} />
          {named.includes(member) && <FirstItems spread={name} member={member} />}
        </>
      ),
    },
    {
      title: 'Items',
      kind: 'number',
      cell: ({ owned, session }) =>
        owned === undefined ? '–' : <a href={linkToLocksOf(session, itemNameOf(name, ''))}>{countText(owned)}</a>,
    },
    { title: 'Waits for', kind: 'number', cell: ({ awaited }) => (awaited === undefined ? '–' : countText(awaited)) },
  ];
  return (
    <Card title="Shares" aside={<a href={linkTo('locks', itemNameOf(name, ''))}>Items and their owners</a>}>
      <Table rows={members} columns={columns} keyOf={({ session }) => session} empty="No instance has joined." />
    </Card>
  );
}

function FirstItems({ spread, member }: { readonly spread: string; readonly member: SpreadMember }): JSX.Element {
  const { session, owned = 0 } = member;
  const load = (): Promise<string[]> => readItemsOf(spread, member, Math.min(owned, ITEMS_SHOWN), READER);
  const { data: names = [] } = usePoll(String(owned), load, { intervalMs: HISTORY_POLL_MS });
  return (
    <div class="row">
      {names.map((name) => (
        <LockLink key={name} name={name} />
      ))}
      {owned > ITEMS_SHOWN && <a href={linkToLocksOf(session, itemNameOf(spread, ''))}>Show all {countText(owned)}</a>}
    </div>
  );
}

const UNOWNED_COLUMNS: readonly Column<PastHold>[] = [
  { title: 'Item', cell: ({ name = '' }) => <LockLink name={name} /> },
  { ...HOLDER, title: 'Last owner' },
  END,
];

/** The items without an owner, as far as the history has their names. */
export function UnownedItems({ route, spread }: { readonly route: Route; readonly spread: SpreadState }): JSX.Element {
  const after = cursorOf(route) ?? '';
  const load = async () => {
    const page = await readUnowned(spread, { after, limit: UNOWNED_SHOWN, nowMs: clusterNowMs() }, READER);
    return { ...page, notes: unownedNotes(spread, page) };
  };
  const polled = usePoll(JSON.stringify([after, spread.unowned, spread.leftAt]), load, { intervalMs: HISTORY_POLL_MS });
  const { holds, isMore = false, notes = [] } = polled.data ?? {};
  return (
    <Card
      title="Items without an owner"
      aside={<CursorPager route={route} last={isMore ? holds?.at(-1)?.name : undefined} />}
      footer={notes.length > 0 && <span class="sentence">{notes.join(' ')}</span>}
    >
      {holds === undefined ? (
        <Missing polled={polled} />
      ) : (
        <Table rows={holds} columns={UNOWNED_COLUMNS} keyOf={({ name = '' }) => name} empty="No name is known." />
      )}
    </Card>
  );
}
