import type { ScheduleInfo, ScheduleState, TickOutcome } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { type ScheduleReport, type TickReport, ticksToList } from '../../explain/schedule-report.ts';
import { placesOf, stateWords } from '../../explain/schedule-text.ts';
import { Badge, Card, type Column, clockText, Table, type Tone } from './parts.tsx';

export const TONES: Readonly<Record<TickOutcome | ScheduleState | 'paused', Tone>> = {
  paused: 'info',
  stuck: 'bad',
  overdue: 'warn',
  ok: 'good',
  running: 'info',
  succeeded: 'good',
  failed: 'bad',
  crashed: 'bad',
  missed: 'bad',
  interrupted: 'warn',
  skipped: 'plain',
  finished: 'plain',
};

const COLUMNS: readonly Column<TickReport & { readonly isMadeUp: boolean }>[] = [
  { title: 'Due', kind: 'short', cell: ({ scheduledAt }) => clockText(scheduledAt) },
  {
    title: 'Outcome',
    kind: 'short',
    cell: ({ outcome, isMadeUp }) =>
      isMadeUp ? <Badge tone="good">{outcome}, made up</Badge> : <Badge tone={TONES[outcome]}>{outcome}</Badge>,
  },
  { title: 'Where', cell: (tick) => (tick.runs.length === 0 ? undefined : <bdi>{placesOf(tick)}</bdi>) },
];

export function StateBadge({ schedule }: { readonly schedule: ScheduleReport | ScheduleInfo }): JSX.Element {
  const words = stateWords(schedule);
  return <Badge tone={TONES[words.at(-1) ?? schedule.state]}>{words.join(', ')}</Badge>;
}

/** A badge with a schedule's problem or pause, or else the outcome of its latest run. */
export function ScheduleBadge({ schedule }: { readonly schedule: ScheduleReport }): JSX.Element | null {
  if (schedule.isForgotten) return <Badge tone="plain">forgotten</Badge>;
  if (schedule.state !== 'ok' || schedule.pausedUntil !== undefined) return <StateBadge schedule={schedule} />;
  const outcome = (schedule.manualRun ?? schedule.ticks.find((tick) => tick.outcome !== 'skipped'))?.outcome;
  return outcome === undefined ? null : <Badge tone={TONES[outcome]}>latest run: {outcome}</Badge>;
}

interface TicksProps {
  readonly schedule: ScheduleReport;
  /** The ticks of the schedule's row. They reach further back, but have no hosts. */
  readonly marks: ScheduleInfo['ticks'];
  readonly madeUp: readonly number[];
}

export function Ticks({ schedule, marks, madeUp }: TicksProps): JSX.Element {
  const ticks = [...marks.map((mark) => ({ ...mark, runs: [], recordedAt: undefined })), ...ticksToList(schedule)];
  return (
    <Card title="Latest ticks, then older failures" footer={<small>Times are in the time zone of this browser.</small>}>
      <Table
        rows={[
          ...new Map(
            ticks.map((tick) => [tick.scheduledAt, { ...tick, isMadeUp: madeUp.includes(tick.scheduledAt) }]),
          ).values(),
        ]}
        columns={COLUMNS}
        keyOf={({ scheduledAt }) => scheduledAt}
        empty="No tick is recorded."
      />
    </Card>
  );
}
