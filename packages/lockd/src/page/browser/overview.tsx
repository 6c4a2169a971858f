import {
  type HolderInfo,
  type Member,
  type NodeStatus,
  printable,
  type TopOrder,
  type TopReport,
  type TopRow,
} from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { durationText, latencyText, preciseDurationText } from '../../support/duration-text.ts';
import { ownerParts } from '../../support/owner-text.ts';
import { Chart, type Point } from './chart.tsx';
import { connection } from './connection.ts';
import { isReachable, verdictOf } from './health.ts';
import { ageText, Badge, Card, type Column, countText, LockLink, Missing, Name, Table } from './parts.tsx';
import { useViewData } from './polling.ts';
import { linkTo } from './route.ts';

const TOP_ROWS = 10;
const ICONS = { good: 'M4 13l5 5L20 7', warn: 'M12 4v10m0 6v.01', bad: 'M6 6l12 12M18 6L6 18' } as const;

/** `status` is undefined if the node did not respond. */
export interface Sample {
  readonly atMs: number;
  readonly status: NodeStatus | undefined;
}

interface OverviewProps {
  readonly status: NodeStatus;
  readonly samples: readonly Sample[];
}

export function Overview({ status, samples }: OverviewProps): JSX.Element {
  const points = (valueOf: (now: NodeStatus) => number | null | undefined): Point[] =>
    samples.map((each) => ({ atMs: each.atMs, value: (each.status && valueOf(each.status)) ?? undefined }));
  return (
    <>
      <Health status={status} />
      <div class="charts data">
        <Chart title="Locks held" points={points(({ held }) => held)} format={countText} />
        <Chart title="Waiting" points={points(({ waiting }) => waiting)} format={countText} />
        <Chart title="Commands/s" points={commandRates(samples)} format={countText} />
        <Chart title="Disk write" points={points(({ syncMs }) => syncMs)} format={latencyText} />
      </div>
      <Contention />
    </>
  );
}

function commandRates(samples: readonly Sample[]): Point[] {
  return samples.map(({ atMs, status }, at) => {
    const { atMs: beforeMs = atMs, status: before } = samples[at - 1] ?? {};
    // Behind a load balancer the node may change, and a node that starts counts up from its snapshot.
    const isComparable = before?.name === status?.name && before?.isReady === true && atMs > beforeMs;
    const count = status === undefined || !isComparable ? -1 : status.commitIndex - before.commitIndex;
    return { atMs, value: count < 0 ? undefined : (1000 * count) / (atMs - beforeMs) };
  });
}

function Health({ status }: { readonly status: NodeStatus }): JSX.Element {
  const { tone, headline, sentences } = verdictOf(status);
  return (
    <section class="card" aria-label="Cluster health">
      <div class={`verdict ${tone}`}>
        <svg viewBox="0 0 24 24" aria-hidden="true" fill="none" stroke="currentColor">
          <path d={ICONS[tone]} stroke-width="3" stroke-linecap="round" stroke-linejoin="round" />
        </svg>
        <div>
          <h1>{printable(headline)}</h1>
          {sentences.map((sentence) => (
            <p key={sentence} class="soft">
              {printable(sentence)}
            </p>
          ))}
        </div>
      </div>
      <ul class="members">
        {status.members.map((member) => (
          <MemberItem key={member.name} status={status} member={member} />
        ))}
      </ul>
    </section>
  );
}

/** A member as the serving node sees it. */
function MemberItem({ status, member }: { readonly status: NodeStatus; readonly member: Member }): JSX.Element {
  const { name } = member;
  const isOwn = name === status.name;
  const isUp = isReachable(status, member);
  const { version, lag, roundTripMs } = status.memberViews?.find((view) => view.name === name) ?? {};
  const role = isOwn
    ? status.role
    : name === status.leader
      ? 'leader'
      : member.role === 'voter'
        ? 'follower'
        : 'learner';
  const details = [
    isOwn && 'serves this page',
    !isUp && `no connection from ${status.name}`,
    isUp && !isOwn && typeof roundTripMs === 'number' && `${latencyText(roundTripMs)} round trip`,
    typeof lag === 'number' && !isOwn && `lag ${countText(lag)}`,
    typeof version === 'string' && `v${version}`,
  ];
  return (
    <li>
      <div class="row">
        <span class={`dot ${!isUp ? 'bad' : isOwn && status.reason !== null ? 'warn' : 'good'}`} />
        <strong>{printable(name, 'name')}</strong>
        <Badge tone={!isUp ? 'bad' : role === 'leader' ? 'info' : 'plain'}>{isUp ? role : 'unreachable'}</Badge>
      </div>
      <small>{printable(details.filter((detail) => detail !== false).join(' · '))}</small>
    </li>
  );
}

function Contention(): JSX.Element {
  const [order, setOrder] = useState<TopOrder>('wait');
  const polled = useViewData(order, () => connection.request<TopReport>((id) => ['top', id, '', order, TOP_ROWS]));
  const isShown = ({ waitMs, waiting, busy }: TopRow): boolean => order === 'grants' || waitMs + waiting + busy > 0;
  const data = polled.data && {
    ...polled.data,
    names: polled.data.names.filter(isShown),
    prefixes: polled.data.prefixes.filter(isShown),
  };
  const weightOf = ({ waitMs, grants }: TopRow): number => (order === 'wait' ? waitMs : grants);
  const meter = (row: TopRow, rows: readonly TopRow[]): JSX.Element => (
    <div class="meter" style={{ width: `${(100 * weightOf(row)) / Math.max(1, ...rows.map(weightOf))}%` }} />
  );
  const waited: Column<TopRow> = {
    title: 'Total wait',
    kind: 'number',
    cell: ({ waitMs }) => preciseDurationText(waitMs),
  };
  const grants: Column<TopRow> = { title: 'Grants', kind: 'number', cell: (row) => countText(row.grants) };
  const refused: Column<TopRow> = { title: 'Refused', kind: 'number', cell: ({ busy }) => countText(busy) };
  const names: readonly Column<TopRow>[] = [
    { title: 'Lock', cell: (row) => [<LockLink key="link" name={row.name} />, meter(row, data?.names ?? [])] },
    {
      title: 'Holder',
      cell: ({ holder }) => holder && <Holder holder={holder} />,
    },
    { title: 'Waiting', kind: 'number', cell: ({ waiting }) => countText(waiting) },
    waited,
    grants,
    // Clients that only try, such as those of Redlock, never wait.
    ...(data?.names.some(({ busy }) => busy > 0) === true ? [refused] : []),
  ];
  const prefixLink = (row: TopRow): JSX.Element => (
    <>
      <a href={linkTo('locks', row.name)}>
        <Name name={row.name} />
      </a>
      {meter(row, data?.prefixes ?? [])}
    </>
  );
  const period = data && `last ${durationText(data.windowMs)}`;
  const other = order === 'wait' ? 'grants' : 'wait';
  return (
    <div class="columns">
      <Card
        title={order === 'wait' ? 'Most contended locks' : 'Most granted locks'}
        aside={
          <div class="row">
            <small>{period}</small>
            <button type="button" onClick={() => setOrder(other)}>
              Sort by {other === 'wait' ? 'wait time' : 'grants'}
            </button>
          </div>
        }
      >
        {data === undefined ? (
          <Missing polled={polled} />
        ) : (
          <Table
            rows={data.names}
            columns={names}
            keyOf={({ name }) => name}
            empty={order === 'wait' ? 'No request had to wait recently.' : 'No lock was granted recently.'}
          />
        )}
      </Card>
      <Card title="Prefixes">
        {data === undefined ? (
          <Missing polled={polled} />
        ) : (
          <Table
            rows={data.prefixes}
            columns={[{ title: 'Prefix', cell: prefixLink }, order === 'wait' ? waited : grants]}
            keyOf={({ name }) => name}
            empty="Names such as invoice:7 are summed up here by their prefix."
          />
        )}
      </Card>
    </div>
  );
}

function Holder({ holder }: { readonly holder: HolderInfo }): JSX.Element {
  return (
    <div class="row">
      <bdi>{ownerParts(holder)[0]}</bdi>
      {holder.since !== undefined && <small>for {ageText(holder.since)}</small>}
    </div>
  );
}
