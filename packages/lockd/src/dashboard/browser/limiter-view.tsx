import type { JSX } from 'preact';
import type { LimiterState } from '../../explain/limiter-state.ts';
import { BACKLOG_NOTE, backlogText } from '../../explain/limiter-text.ts';
import { type WaitingInstance, waitsOf } from '../../explain/limiter-waits.ts';
import { clusterNowMs } from './cluster-time.ts';
import { ageText, Card, type Column, Table, Who } from './parts.tsx';

const COLUMNS: readonly Column<WaitingInstance>[] = [
  { title: 'Instance', cell: (instance) => <Who owner={instance} /> },
  { title: 'Waiting calls', kind: 'short', cell: (instance) => backlogText(instance, clusterNowMs()) },
  {
    title: 'Oldest',
    kind: 'short',
    cell: ({ since }) => (since === undefined ? undefined : `at least ${ageText(since)}`),
  },
];

export function WaitingInstances({ limiter }: { readonly limiter: LimiterState }): JSX.Element | null {
  const { instances } = waitsOf(limiter);
  if (instances.length === 0) return null;
  return (
    <Card title="Waiting instances" footer={<small>{BACKLOG_NOTE}</small>}>
      <Table rows={instances} columns={COLUMNS} keyOf={({ session }) => session} empty="" />
    </Card>
  );
}
