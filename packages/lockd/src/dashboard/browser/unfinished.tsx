import type { JSX } from 'preact';
import { type OpenTick, timesIn, type UnfinishedState } from '../../explain/unfinished-state.ts';
import { failureLines, requestText, rerunCommand, unstoredNotes } from '../../explain/unfinished-text.ts';
import { clusterNowMs } from './cluster-time.ts';
import { Pager, type Paging } from './pager.tsx';
import { Card, type Column, clockText, Table } from './parts.tsx';

interface UnfinishedProps {
  readonly name: string;
  readonly state: UnfinishedState;
  readonly paging: Paging;
}

/** The causes of a schedule's unfinished ticks, and the requests to run them again. */
export function Unfinished({ name, state, paging }: UnfinishedProps): JSX.Element | null {
  const { ticks, requests } = state;
  if (ticks.length + requests.length === 0) return null;
  const columns: readonly Column<OpenTick>[] = [
    { title: 'Due', kind: 'short', cell: ({ scheduledAt }) => clockText(scheduledAt) },
    {
      title: 'Cause',
      cell: (tick) =>
        failureLines(tick).map((line, at) => (
          <div key={at}>
            <bdi>{line}</bdi>
          </div>
        )),
    },
    {
      title: 'Rerun',
      cell: ({ scheduledAt, until }) => (
        <>
          <small class="when">To finish it, run this by {clockText(until)}:</small>
          <code>{rerunCommand(name, scheduledAt)}</code>
        </>
      ),
    },
  ];
  const notes = [...unstoredNotes(ticks), ...requests.map((each) => requestText(each, clusterNowMs(), clockText))];
  return (
    <Card
      title="Unfinished ticks"
      aside={<Pager paging={paging} count={timesIn(state).length} />}
      footer={notes.map((note) => <span key={note}>{note}</span>)}
    >
      <Table rows={ticks} columns={columns} keyOf={({ scheduledAt }) => scheduledAt} empty="No tick is unfinished." />
    </Card>
  );
}
