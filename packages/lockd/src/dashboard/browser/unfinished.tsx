import type { JSX } from 'preact';
import type { OpenTick, UnfinishedState } from '../../explain/unfinished-state.ts';
import { failureLines, olderText, requestText, rerunCommand } from '../../explain/unfinished-text.ts';
import { clusterNowMs } from './cluster-time.ts';
import { Card, type Column, clockText, Table } from './parts.tsx';

const columnsOf = (name: string): readonly Column<OpenTick>[] => [
  { title: 'Due', kind: 'short', cell: ({ scheduledAt }) => clockText(scheduledAt) },
  {
    title: 'Failed items',
    cell: (tick) =>
      failureLines(tick).map((line, at) => (
        <div key={at}>
          <bdi>{line}</bdi>
        </div>
      )),
  },
  {
    title: 'To finish it',
    cell: ({ scheduledAt, until }) => (
      <>
        <code>{rerunCommand(name, scheduledAt)}</code>
        <small class="exact">until {clockText(until)}</small>
      </>
    ),
  },
];

/** The failed items of a schedule's ticks, and the requests to run them again. */
export function Unfinished({
  name,
  state: { ticks, older, requests },
}: {
  readonly name: string;
  readonly state: UnfinishedState;
}): JSX.Element | null {
  if (ticks.length + requests.length === 0) return null;
  const notes = [
    ...(older.length > 0 ? [olderText(older)] : []),
    ...requests.map((each) => requestText(each, clusterNowMs(), clockText)),
  ];
  return (
    <Card title="Unfinished ticks" footer={notes.length > 0 && notes.map((note) => <span key={note}>{note}</span>)}>
      <Table
        rows={ticks}
        columns={columnsOf(name)}
        keyOf={({ scheduledAt }) => scheduledAt}
        empty="No failed item is recorded."
      />
    </Card>
  );
}
