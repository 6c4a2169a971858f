import { printable } from '@lockd/client/portable';
import type {
  CredentialUsage,
  HolderInfo,
  Member,
  NodeStatus,
  TopFigure,
  TopOrder,
  TopReport,
  TopRow,
} from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { limiterPartOfRow } from '../../explain/limiter-state.ts';
import { limiterPartText } from '../../explain/limiter-text.ts';
import { roleOfOwner, roleText } from '../../explain/lock-role.ts';
import { ownerParts } from '../../explain/owner-text.ts';
import { durationText, latencyText, preciseDurationText } from '../../support/duration-text.ts';
import { type DashboardStatus, type NodeSummary } from '../dashboard-status.ts';
import { Chart, type Point } from './chart.tsx';
import { connection, IS_FROM_COMMAND } from './connection.ts';
import { disksIn, isReachable, type Sample, type Verdict, verdictOf } from './health.ts';
import { LatestLosses } from './losses.tsx';
import { ageText, Badge, Card, type Column, countText, LockLink, Missing, Name, Table } from './parts.tsx';
import { useViewData } from './polling.ts';
import { RefusalsChart } from './refusals-chart.tsx';
import { linkTo, type Route, setOptions } from './route.ts';

const TOP_ROWS = 10;
const ICONS = { good: 'M4 13l5 5L20 7', warn: 'M12 4v10m0 6v.01', bad: 'M6 6l12 12M18 6L6 18' } as const;

interface OverviewProps {
  readonly route: Route;
  readonly status: DashboardStatus;
  readonly samples: readonly Sample[];
  /** False if the node no longer responds, so that `status` is old. */
  readonly isLive: boolean;
}

export function Overview({ route, status, samples, isLive }: OverviewProps): JSX.Element {
  const points = (valueOf: (now: NodeStatus) => number | null | undefined): Point[] =>
    samples.map((each) => ({ atMs: each.atMs, value: (each.status && valueOf(each.status)) ?? undefined }));
  const [slowest, next] = disksIn(status);
  const diskTitle = slowest && next ? `Disk write (slowest: ${printable(slowest.name, 'name')})` : 'Disk write';
  return (
    <>
      <Health status={status} isLive={isLive} />
      <div class="charts data">
        <Chart title="Locks held" points={points(({ held }) => held)} format={countText} />
        <Chart title="Waiting" points={points(({ waiting }) => waiting)} format={countText} />
        <Chart title="Commands/s" points={commandRates(samples)} format={countText} />
        <Chart title={diskTitle} points={points((each) => disksIn(each)[0]?.syncMs)} format={latencyText} />
      </div>
      <RefusalsChart samples={samples} />
      <Contention route={route} />
      <LatestLosses status={status} />
      {status.usage !== undefined && <Usage usage={status.usage} />}
    </>
  );
}

const USAGE_COLUMNS: readonly Column<CredentialUsage>[] = [
  { title: 'Credential', cell: ({ credential }) => (credential === null ? 'Other names' : <Name name={credential} />) },
  { title: 'Quota', kind: 'number', cell: ({ quota }) => (quota === null ? 'none' : countText(quota)) },
  { title: 'In sessions', kind: 'number', cell: ({ sessionLocks }) => countText(sessionLocks) },
  { title: 'Keyed', kind: 'number', cell: ({ keyedLocks }) => countText(keyedLocks) },
  { title: 'Records', kind: 'number', cell: ({ records }) => (records === null ? 'counting' : countText(records)) },
];

function Usage({ usage }: { readonly usage: readonly CredentialUsage[] }): JSX.Element {
  return (
    <Card title="Usage by credential">
      <Table
        rows={usage}
        columns={USAGE_COLUMNS}
        keyOf={({ credential }) => credential ?? ''}
        empty="The access file is empty."
      />
    </Card>
  );
}

function commandRates(samples: readonly Sample[]): Point[] {
  return samples.map(({ atMs, status }, at) => {
    const { atMs: beforeMs = atMs, status: before } = samples[at - 1] ?? {};
    // Compare commit indexes only if the same node reported both and was ready. Behind a load balancer another node may
    // respond, and the index of a starting node jumps, also if it restarts between two samples.
    const isSameRun = before?.name === status?.name && before?.term === status?.term;
    const isComparable = isSameRun && before?.isReady === true && atMs > beforeMs;
    const count = status === undefined || !isComparable ? -1 : status.commitIndex - before.commitIndex;
    return { atMs, value: count < 0 ? undefined : (1000 * count) / (atMs - beforeMs) };
  });
}

function Health({ status, isLive }: Pick<OverviewProps, 'status' | 'isLive'>): JSX.Element {
  const last = verdictOf(status);
  const { tone, headline, sentences }: Verdict = isLive
    ? last
    : { tone: 'warn', headline: 'Health unknown', sentences: [`Last known: ${last.headline}.`, ...last.sentences] };
  const nodes = [status, ...(status.others ?? [])];
  const members = status.members.map((member) => ({ member, own: nodes.find(({ name }) => name === member.name) }));
  const nonMembers = nodes.filter((node) => IS_FROM_COMMAND && !members.some(({ own }) => own === node));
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
        {members.map(({ member, own }) => (
          <MemberItem key={member.name} status={status} member={member} own={own} />
        ))}
        {nonMembers.map(({ name, role, reason, version }) => (
          <NodeItem
            key={`other ${name}`}
            name={name}
            role={role}
            tone={reason === null ? 'good' : 'warn'}
            details={['not a member', typeof version === 'string' && `v${version}`]}
          />
        ))}
      </ul>
    </section>
  );
}

interface MemberProps {
  readonly status: NodeStatus;
  readonly member: Member;
  /** What the member reports about itself, if that is known. */
  readonly own: NodeSummary | undefined;
}

/** Shows one cluster member, as seen by the node that reported `status`. */
function MemberItem({ status, member, own }: MemberProps): JSX.Element {
  const { name } = member;
  const isSource = name === status.name;
  const isConnected = isReachable(status, member);
  const view = status.memberViews?.find((each) => each.name === name);
  const { version = own?.version, lag, roundTripMs } = view ?? {};
  const syncMs = own?.syncMs ?? view?.syncMs;
  const assumed = name === status.leader ? 'leader' : member.role === 'voter' ? 'follower' : 'learner';
  const details = [
    isSource && !IS_FROM_COMMAND && 'serves this page',
    !isConnected && `no connection from ${status.name}`,
    isConnected && !isSource && typeof roundTripMs === 'number' && `${latencyText(roundTripMs)} round trip`,
    typeof lag === 'number' && !isSource && `lag ${countText(lag)}`,
    typeof syncMs === 'number' && `${latencyText(syncMs)} disk`,
    typeof version === 'string' && `v${version}`,
  ];
  if (!isConnected && own === undefined)
    return <NodeItem name={name} role="unreachable" tone="bad" details={details} />;
  const isWell =
    isConnected && (own?.reason ?? null) === null && (own?.conditions ?? view?.conditions ?? []).length === 0;
  return <NodeItem name={name} role={own?.role ?? assumed} tone={isWell ? 'good' : 'warn'} details={details} />;
}

interface NodeProps {
  readonly name: string;
  readonly role: string;
  readonly tone: Verdict['tone'];
  readonly details: readonly (string | false)[];
}

function NodeItem({ name, role, tone, details }: NodeProps): JSX.Element {
  return (
    <li>
      <div class="row">
        <span class={`dot ${tone}`} />
        <strong>{printable(name, 'name')}</strong>
        <Badge tone={tone === 'bad' ? 'bad' : role === 'leader' ? 'info' : 'plain'}>{printable(role)}</Badge>
      </div>
      <small>{printable(details.filter((detail) => detail !== false).join(' · '))}</small>
    </li>
  );
}

function Contention({ route }: Pick<OverviewProps, 'route'>): JSX.Element {
  const order: TopOrder = route.options.get('order') === 'grants' ? 'grants' : 'wait';
  const polled = useViewData(order, () => connection.request<TopReport>((id) => ['top', id, '', order, TOP_ROWS]));
  const isShown = ({ waitMs, waiting, busy }: TopRow): boolean => order === 'grants' || waitMs + waiting + busy > 0;
  const data = polled.data && {
    ...polled.data,
    names: lockRowsOf(polled.data, order).filter(isShown),
    prefixes: polled.data.prefixes.filter(isShown),
  };
  const weightOf = ({ waitMs, grants }: TopRow): number => (order === 'wait' ? waitMs : grants);
  const meter = (row: TopRow, rows: readonly TopRow[]): JSX.Element => (
    <div class="meter" style={{ width: `${(100 * weightOf(row)) / Math.max(1, ...rows.map(weightOf))}%` }} />
  );
  const waited: Column<LockRow> = {
    title: 'Total wait',
    kind: 'number',
    cell: (row) => figureText(row, 'waitMs'),
  };
  const grants: Column<LockRow> = { title: 'Grants', kind: 'number', cell: (row) => figureText(row, 'grants') };
  const refused: Column<LockRow> = { title: 'Refused', kind: 'number', cell: (row) => figureText(row, 'busy') };
  const names: readonly Column<LockRow>[] = [
    {
      title: 'Lock',
      cell: (row) => (
        <>
          <RowName row={row} />
          {meter(row, data?.names ?? [])}
        </>
      ),
    },
    {
      title: 'Holder',
      cell: ({ holder }) => holder && <Holder holder={holder} />,
    },
    { title: 'Waiting', kind: 'number', cell: (row) => figureText(row, 'waiting') },
    waited,
    grants,
    // Show refusals if there are any. For clients that never wait, such as Redlock, they are the only sign of
    // contention.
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
  const hasEstimates = data && [...data.names, ...data.prefixes].some(({ estimates }) => estimates !== undefined);
  const period = data && `last ${durationText(data.windowMs)}${hasEstimates === true ? ', ~ marks estimates' : ''}`;
  const other = order === 'wait' ? 'grants' : 'wait';
  return (
    <div class="columns">
      <Card
        title={order === 'wait' ? 'Most contended locks' : 'Most granted locks'}
        aside={
          <div class="row">
            <small>{period}</small>
            <button type="button" onClick={() => setOptions(route, { order: [other] })}>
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

interface LockRow extends TopRow {
  /** The part of `waiting` that has no timeout. The node does not measure how long those requests wait. */
  readonly untimed?: number;
  /** Set if the report has no other figures for this lock. */
  readonly hasOnlyQueue?: true;
}

/**
 * Adds the waiters without a timeout, which the report lists apart. They may be candidates in an election, but also
 * deploys that queue behind a stuck one.
 */
function lockRowsOf({ names, standbys = [] }: TopReport, order: TopOrder): LockRow[] {
  const rows = new Map<string, LockRow>(names.map((row) => [row.name, row]));
  for (const standby of standbys) {
    const { name, waiting: untimed } = standby;
    const row = rows.get(name);
    if (row !== undefined) rows.set(name, { ...standby, ...row, waiting: row.waiting + untimed, untimed });
    else if (order === 'wait')
      rows.set(name, { ...standby, waitMs: 0, grants: 0, busy: 0, untimed, hasOnlyQueue: true });
  }
  return [...rows.values()];
}

function RowName({ row }: { readonly row: LockRow }): JSX.Element {
  const part = limiterPartOfRow(row);
  const untimed = row.untimed === undefined ? undefined : `${countText(row.untimed)} waiting without a timeout`;
  const role = roleOfOwner(row.name, row.holder);
  const note = part === undefined ? (role === undefined ? untimed : roleText(role)) : limiterPartText(part);
  return (
    <div class="row">
      <LockLink name={row.name} />
      {note !== undefined && <small>{note}</small>}
    </div>
  );
}

function figureText(row: LockRow, figure: TopFigure): string {
  // The waiting calls of a limiter stay in their processes.
  if (figure === 'waiting' && limiterPartOfRow(row) !== undefined) return '–';
  const isUnknown = figure === 'waitMs' ? row.untimed !== undefined && row.waitMs === 0 : row.hasOnlyQueue === true;
  if (isUnknown && figure !== 'waiting') return '–';
  const text = figure === 'waitMs' ? preciseDurationText(row.waitMs) : countText(row[figure]);
  return row.estimates?.includes(figure) === true ? `~${text}` : text;
}

function Holder({ holder }: { readonly holder: HolderInfo }): JSX.Element {
  return (
    <div class="row">
      <bdi>{ownerParts(holder)[0]}</bdi>
      {holder.identity?.pid !== undefined && <small>pid {holder.identity.pid}</small>}
      {holder.since !== undefined && <small>for {ageText(holder.since)}</small>}
    </div>
  );
}
