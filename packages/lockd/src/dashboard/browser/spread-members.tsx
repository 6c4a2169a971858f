import { itemNameOf } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import type { SpreadMember, SpreadState } from '../../explain/spread-state.ts';
import { Badge, Card, type Column, countText, Table, Who } from './parts.tsx';
import { linkTo } from './route.ts';

/** The instances of a spread, with their shares. */
export function SpreadMembers({ spread: { name, members } }: { readonly spread: SpreadState }): JSX.Element {
  const most = Math.max(1, ...members.map(({ owned }) => owned));
  const columns: readonly Column<SpreadMember>[] = [
    {
      title: 'Instance',
      cell: (member) => (
        <>
          <Who owner={member}>{member.isDisconnected === true && <Badge tone="warn">disconnected</Badge>}</Who>
          <div class="meter" style={{ width: `${(100 * member.owned) / most}%` }} />
        </>
      ),
    },
    { title: 'Items', kind: 'number', cell: ({ owned }) => countText(owned) },
    { title: 'Waits for', kind: 'number', cell: ({ awaited }) => countText(awaited) },
  ];
  return (
    <Card title="Shares" aside={<a href={linkTo('locks', itemNameOf(name, ''))}>Items and their owners</a>}>
      <Table rows={members} columns={columns} keyOf={({ session }) => session} empty="No instance has joined." />
    </Card>
  );
}
