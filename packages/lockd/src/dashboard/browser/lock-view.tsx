import { printable } from '@lockd/client/portable';
import type { HolderInfo, NameInfo, ScheduleInfo } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { lossText } from '../../explain/hold-text.ts';
import { isUnused } from '../../explain/limiter-state.ts';
import { isPaused } from '../../explain/limiter-waits.ts';
import { roleOf } from '../../explain/lock-role.ts';
import { type Chain, chainFrom, explainChain, type SpreadRoles } from '../../explain/lock-text.ts';
import { rowOf, scheduleOf } from '../../explain/schedule-report.ts';
import { explainSchedule } from '../../explain/schedule-text.ts';
import { readItem, readSpread } from '../../explain/spread-state.ts';
import { readUnfinished, type UnfinishedState } from '../../explain/unfinished-state.ts';
import { clusterNowMs } from './cluster-time.ts';
import { EndBadge, History, isLoss, useHistory } from './history.tsx';
import { WaitingInstances } from './limiter-view.tsx';
import { KindBadge } from './locks-view.tsx';
import { pageOf } from './pager.tsx';
import {
  ageText,
  Badge,
  Card,
  type Column,
  clockText,
  countText,
  LockLink,
  Missing,
  Name,
  Table,
  Who,
} from './parts.tsx';
import { useViewData } from './polling.ts';
import { READER } from './reader.ts';
import type { Route } from './route.ts';
import { ScheduleBadge, Ticks } from './schedule.tsx';
import { loadRow, ScheduleSummary } from './schedules-view.tsx';
import { SpreadMembers, UnownedItems } from './spread-view.tsx';
import { Unfinished } from './unfinished.tsx';

/** Number of rows that a list shows until the user expands it. */
const FIRST_ROWS = 5;
const TICKS_SHOWN = 10;

const STATE_TONES = { held: 'info', reserved: 'warn', awaited: 'warn', free: 'plain' } as const;

type Waiter = NameInfo['waiters'][number];

const HOLDERS: readonly Column<HolderInfo>[] = [
  {
    title: 'Holder',
    cell: (holder) => (
      <Who owner={holder} more={[`fencing token ${holder.token}`]}>
        {holder.permits !== undefined && <Badge tone="plain">{holder.permits} permits</Badge>}
        {holder.isDisconnected === true && <Badge tone="warn">disconnected</Badge>}
      </Who>
    ),
  },
  { title: 'Held for', kind: 'number', cell: ({ since }) => ageText(since) || undefined },
];

const WAITERS: readonly Column<Waiter>[] = [
  {
    title: 'Waiter',
    cell: (waiter) => <Who owner={waiter}>{waiter.mode === 'shared' && <Badge tone="plain">shared</Badge>}</Who>,
  },
  { title: 'Position', kind: 'number', cell: ({ position }) => position },
  { title: 'Waited', kind: 'number', cell: ({ since }) => ageText(since) || undefined },
];

interface Loaded extends Chain, SpreadRoles {
  readonly listed?: ScheduleInfo | undefined;
  readonly unfinished?: UnfinishedState;
}

interface LockViewProps {
  readonly route: Route;
  readonly onLoaded: (isSchedule: boolean) => void;
}

/** One lock or schedule: what `lockd why` prints, its holders, its queue and its history. */
export function LockView({ route, onLoaded }: LockViewProps): JSX.Element {
  const name = route.text;
  const paging = { route, key: 'ticks', size: TICKS_SHOWN };
  // Once a lock is free, only its history shows that it belongs to a spread.
  const [hasRole, setHasRole] = useState(false);
  const history = useHistory(route, String(hasRole));
  const { linkedLoss, latest, isHeld } = history.data ?? {};
  const polled = useViewData(
    JSON.stringify([route.options.get(paging.key), latest?.token]),
    async (): Promise<Loaded> => {
      const found = await chainFrom(name, READER);
      const first = found.names[0] as NameInfo;
      const report = scheduleOf(first, clusterNowMs());
      if (!report)
        return {
          ...found,
          spread: await readSpread(first, latest, READER),
          item: await readItem(first, latest, READER),
        };
      const own = await loadRow(first.name);
      const state = await readUnfinished(first, report, own, READER, clusterNowMs(), (count) => pageOf(paging, count));
      return { ...found, listed: own, unfinished: state };
    },
  );
  const { names: chain = [], isDeadlock = false, limiter, spread, item, listed, unfinished } = polled.data ?? {};
  const [info, ...blockers] = chain;
  const nowMs = clusterNowMs();
  const schedule = info && scheduleOf(info, nowMs);
  const row = listed ?? (schedule?.isForgotten === false ? rowOf(name, schedule, nowMs) : undefined);
  const lastSuccess = row?.lastSuccess ?? null;
  const runs =
    schedule === undefined
      ? []
      : explainSchedule(name, { ...schedule, lastSuccess }, nowMs, clockText, unfinished, row !== undefined);
  const isSchedule = schedule !== undefined;
  const isInner = limiter !== undefined && limiter.part.role !== 'calls';
  const isElection = info !== undefined && roleOf(info)?.type === 'election';
  useEffect(() => setHasRole(info !== undefined && roleOf(info) !== undefined), [info]);
  useEffect(() => onLoaded(isSchedule), [isSchedule]);
  // The lock of a schedule is free between its runs, whether they succeed or fail.
  const showsLock = info !== undefined && !(isSchedule && stateOf(info) === 'free');
  const isLost = showsLock && stateOf(info) !== 'held' && isHeld === false && latest !== undefined && isLoss(latest);
  const loss = linkedLoss ?? (isLost && (spread ?? item) === undefined ? latest : undefined);
  const sentences = [
    ...(loss ? [lossText(loss, clockText)] : []),
    ...runs,
    ...(showsLock ? explainChain({ names: chain, isDeadlock, limiter, spread, item }, nowMs) : []),
  ];
  return (
    <>
      <section class="card data">
        <header>
          <div class="row">
            <h1>
              <Name name={name} />
            </h1>
            {showsLock && (limiter ?? spread ?? item?.latest) === undefined && (
              <Badge tone={STATE_TONES[stateOf(info)]}>{stateOf(info)}</Badge>
            )}
            {(item?.latest ?? spread?.leftAt) !== undefined && <Badge tone="warn">no owner</Badge>}
            {isLost && <EndBadge hold={latest} />}
            {info && <KindBadge info={info} part={limiter?.part} />}
            {limiter && isPaused(limiter) && <Badge tone="warn">paused</Badge>}
            {schedule && <ScheduleBadge schedule={schedule} />}
            {isDeadlock && <Badge tone="bad">deadlock</Badge>}
          </div>
        </header>
        {/* Only the history tells a spread without members from a free lock. */}
        {info === undefined || (isUnused(info) && (history.data ?? history.error) === undefined) ? (
          <Missing polled={polled} />
        ) : (
          <ul class="why" aria-label="Why">
            {sentences.map((sentence, at) => (
              <li key={at}>{withSoftDetails(printable(sentence))}</li>
            ))}
          </ul>
        )}
        {isInner && (
          <footer class="row">
            Limiter: <LockLink name={limiter.name} />
          </footer>
        )}
        {item !== undefined && (
          <footer class="row">
            Spread: <LockLink name={item.spread} />
          </footer>
        )}
        {blockers.length > 0 && (
          <footer class="row">
            Also involved:
            {blockers.map((blocker) => (
              <LockLink key={blocker.name} name={blocker.name} />
            ))}
          </footer>
        )}
      </section>
      {row && <ScheduleSummary row={row} />}
      {unfinished && <Unfinished name={name} state={unfinished} paging={paging} />}
      {schedule && <Ticks schedule={schedule} marks={row?.ticks ?? []} madeUp={unfinished?.madeUp ?? []} />}
      {limiter && <WaitingInstances limiter={limiter} />}
      {spread && spread.unowned > 0 && <UnownedItems route={route} spread={spread} />}
      {spread && spread.leftAt === undefined && <SpreadMembers spread={spread} />}
      {info && !isInner && !spread && (
        <Requests
          title={isElection ? 'Leader' : 'Holders'}
          rows={info.holders}
          total={info.holderCount}
          columns={HOLDERS}
        />
      )}
      {info && limiter === undefined && (
        <Requests
          title={isElection ? 'Candidates' : 'Queue'}
          rows={info.waiters}
          total={info.waiterCount}
          columns={WAITERS}
        />
      )}
      <History route={route} polled={history} />
    </>
  );
}

/** Renders parenthesized details that end in an ID as small text, so that names and ages stand out. */
function withSoftDetails(sentence: string): (string | JSX.Element)[] {
  return sentence
    .split(/(\([^()]*(?:session|keyed lock) \d+\))/)
    .map((part, at) => (at % 2 === 0 ? part : <small key={at}>{part}</small>));
}

function stateOf(info: NameInfo): keyof typeof STATE_TONES {
  const { holderCount, reservationCount, waiterCount, latchWaiterCount = 0 } = info;
  if (holderCount > 0) return 'held';
  if (reservationCount !== undefined) return 'reserved';
  return waiterCount + latchWaiterCount > 0 ? 'awaited' : 'free';
}

interface RequestsProps<Row> {
  readonly title: string;
  /** The rows that the node returned. There may be fewer than `total`. */
  readonly rows: readonly Row[];
  readonly total: number;
  readonly columns: readonly Column<Row>[];
}

function Requests<Row extends HolderInfo | Waiter>({
  title,
  rows,
  total,
  columns,
}: RequestsProps<Row>): JSX.Element | null {
  const [isExpanded, setExpanded] = useState(false);
  if (total === 0) return null;
  const shown = isExpanded ? rows : rows.slice(0, FIRST_ROWS);
  return (
    <Card
      title={title}
      aside={
        <div class="row">
          <small>
            {shown.length < total ? `first ${countText(shown.length)} of ${countText(total)}` : countText(total)}
          </small>
          {rows.length > FIRST_ROWS && (
            <button type="button" onClick={() => setExpanded(!isExpanded)}>
              {isExpanded ? 'Show fewer' : 'Show more'}
            </button>
          )}
        </div>
      }
    >
      <Table rows={shown} columns={columns} keyOf={({ session, handle }) => `${session}/${handle}`} empty="" />
    </Card>
  );
}
